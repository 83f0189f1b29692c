#include "server/upkeep/archive/catalog.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/mutex.h"
#include "base/run_queue.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/files.h"

namespace keel::server::archive {
namespace {

// A union-find structure over data directories, keyed by cluster id and directory id.
class DirectorySets {
 public:
  using Key = std::pair<uint64_t, uint64_t>;

  Key Find(Key key) const {
    for (auto it = parents_.find(key); it != parents_.end(); it = parents_.find(key)) key = it->second;
    return key;
  }
  void Join(Key a, Key b) {
    a = Find(a);
    b = Find(b);
    if (a != b) parents_[b] = a;
  }

 private:
  std::map<Key, Key> parents_;
};

absl::Time BeginOf(const ArchiveFile& file) {
  return file.is_usable() ? file.header.first.time : absl::InfiniteFuture();
}

const ArchiveFile& OldestOf(const History& history) {
  return *std::min_element(history.files.begin(), history.files.end(),
                           [](const ArchiveFile& a, const ArchiveFile& b) { return BeginOf(a) < BeginOf(b); });
}

std::vector<History> GroupIntoHistories(std::vector<ArchiveFile> files) {
  DirectorySets sets;
  for (const ArchiveFile& file : files) {
    for (const uint64_t other : file.header.origin.member_directories) {
      sets.Join({file.name.cluster_id, file.name.directory_id}, {file.name.cluster_id, other});
    }
  }
  std::stable_sort(files.begin(), files.end(), [](const ArchiveFile& a, const ArchiveFile& b) {
    return std::tie(a.name.last_index, a.name.sequence) < std::tie(b.name.last_index, b.name.sequence);
  });
  std::map<DirectorySets::Key, History> groups;
  for (ArchiveFile& file : files) {
    History& history = groups[sets.Find({file.name.cluster_id, file.name.directory_id})];
    history.files.push_back(std::move(file));
  }
  std::vector<History> histories;
  for (auto& [key, history] : groups) {
    history.cluster_id = key.first;
    history.id = OldestOf(history).name.directory_id;
    histories.push_back(std::move(history));
  }
  std::stable_sort(histories.begin(), histories.end(), [](const History& a, const History& b) {
    return std::pair(!a.is_cold(), BeginOf(OldestOf(a))) < std::pair(!b.is_cold(), BeginOf(OldestOf(b)));
  });
  return histories;
}

using OnRead = absl::FunctionRef<void(size_t bytes)>;

absl::Status ReadFurther(const Location& dir, Checked depth, ArchiveFile* file, OnRead on_read) {
  if (file->checked == Checked::kName) {
    KEEL_ASSIGN_OR_RETURN(file->header, ReadHeader(dir, file->name));
  }
  return depth == Checked::kHeader ? absl::OkStatus() : CheckBody(dir, file->header, on_read);
}

bool NeedsCheck(const ArchiveFile& file, Checked depth) { return depth > file.checked && file.problem.ok(); }

absl::Status CheckAndNote(const Location& dir, Checked depth, ArchiveFile* file, OnRead on_read) {
  if (!NeedsCheck(*file, depth)) return absl::OkStatus();
  absl::Status read = ReadFurther(dir, depth, file, on_read);
  const bool may_skip = dir.options().skips_forbidden || (dir.is_bucket() && depth == Checked::kHeader);
  const bool is_withheld = (dir.is_bucket() && absl::IsAborted(read)) || (may_skip && absl::IsPermissionDenied(read));
  if (!read.ok() && !is_withheld && !absl::IsDataLoss(read) && !absl::IsUnimplemented(read)) return read;
  file->problem = std::move(read);
  file->checked = depth;
  return absl::OkStatus();
}

// Calls `task` for each number below `count`, `width` at a time, until one fails.
absl::Status ForEachAtOnce(size_t count, size_t width, absl::FunctionRef<absl::Status(size_t)> task) {
  std::atomic<size_t> next = 0;
  std::vector<absl::Status> results(width);
  const auto work = [&](absl::Status* result) {
    for (size_t i = next++; i < count; i = next++) {
      *result = task(i);
      if (!result->ok()) next = count;
    }
  };
  RunQueue helpers("archive-read", &Scheduler::Real(), static_cast<int>(width));
  for (size_t i = 1; i < width; ++i) helpers.Run([&, i] { work(&results[i]); });
  work(&results.front());
  helpers.Stop();
  for (const absl::Status& result : results) KEEL_RETURN_IF_ERROR(result);
  return absl::OkStatus();
}

// Fails if the oldest and the newest file of every member are forbidden. The credentials are then at fault, and not
// single objects. REQUIRES: `files` are sorted by name.
absl::Status CheckMayRead(const Location& dir, const std::vector<ArchiveFile*>& files) {
  absl::Status refusal;
  for (size_t i = 0; i < files.size(); ++i) {
    if (i > 0 && i + 1 < files.size() && files[i + 1]->name.directory_id == files[i - 1]->name.directory_id) continue;
    const absl::Status checked = CheckFile(dir, Checked::kHeader, files[i]);
    if (!absl::IsNotFound(checked)) KEEL_RETURN_IF_ERROR(checked);
    if (!files[i]->is_forbidden()) return absl::OkStatus();
    refusal = files[i]->problem;
  }
  return refusal;
}

}  // namespace

uint64_t History::abandoned_id() const {
  const auto last = std::ranges::find(branches.rbegin(), branches.rend(), is_contested(), &Branch::is_rival);
  return last != branches.rend() ? last->id : 0;
}

bool History::is_cold() const { return std::ranges::all_of(files, &ArchiveFile::is_cold); }

absl::Status CheckFile(const Location& dir, Checked depth, ArchiveFile* file) {
  return CheckAndNote(dir, depth, file, [](size_t) {});
}

absl::Status CheckFiles(const Location& dir, Checked depth, const std::vector<ArchiveFile*>& files) {
  // A file counts as this much more than its body, which is about what the read of a header takes.
  constexpr uint64_t kBytesPerFile = 1024;
  const bool reads_bodies = depth == Checked::kContents;
  const auto bytes_of = [&](const ArchiveFile& file) {
    return kBytesPerFile + (reads_bodies ? file.header.body_bytes : 0);
  };
  uint64_t total = 0;
  for (const ArchiveFile* file : files) total += NeedsCheck(*file, depth) ? bytes_of(*file) : 0;
  absl::Mutex mu;
  uint64_t done = 0;
  const auto advance = [&](uint64_t bytes) {
    absl::MutexLock lock(&mu);
    done += bytes;
    if (dir.options().progress) dir.options().progress(reads_bodies ? "checking" : "scanning", done, total);
  };
  const auto check = [&](ArchiveFile* file) {
    uint64_t left = bytes_of(*file);
    absl::Status checked = CheckAndNote(dir, depth, file, [&](uint64_t bytes) {
      advance(std::min(bytes, left));
      left -= std::min(bytes, left);
    });
    advance(left);
    if (absl::IsNotFound(checked)) std::swap(file->problem, checked);
    return checked;
  };
  // Each read of a large file holds megabytes, so fewer of them run at once. A few files are not worth a thread.
  constexpr uint64_t kSmallBytesMax = 1u << 20;
  constexpr size_t kLargeReadsMax = 8;
  for (const bool is_large : {false, true}) {
    std::vector<ArchiveFile*> due = files;
    std::erase_if(due, [&](const ArchiveFile* file) {
      return !NeedsCheck(*file, depth) || (bytes_of(*file) > kSmallBytesMax) != is_large;
    });
    const size_t width =
        dir.is_bucket() ? std::min(1 + due.size() / 8, is_large ? kLargeReadsMax : kBucketReadsMax) : 1;
    KEEL_RETURN_IF_ERROR(ForEachAtOnce(due.size(), width, [&](size_t i) { return check(due[i]); }));
  }
  return absl::OkStatus();
}

absl::StatusOr<Catalog> ScanArchive(const Location& dir, absl::FunctionRef<Checked(const FileName&)> depth) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, dir.List());
  return ScanFiles(dir, names, depth);
}

absl::StatusOr<Catalog> ScanFiles(const Location& dir, const std::vector<std::string>& names,
                                  absl::FunctionRef<Checked(const FileName&)> depth) {
  Catalog catalog{.dir = dir.name(), .has_identities = !dir.options().identities.empty()};
  std::vector<ArchiveFile> files;
  for (const std::string& text : names) {
    if (const std::optional<FileName> name = FileName::Parse(text)) {
      files.push_back({.name = *name});
    } else if (const std::optional<LossNote> note = LossNote::Parse(text)) {
      catalog.losses.push_back(*note);
    } else if (!text.starts_with('.') && text != "lost+found") {
      ++catalog.other_files;
    }
  }
  std::vector<ArchiveFile*> headers;
  std::vector<ArchiveFile*> contents;
  for (ArchiveFile& file : files) {
    const Checked wanted = depth(file.name);
    if (wanted >= Checked::kHeader) headers.push_back(&file);
    if (wanted == Checked::kContents) contents.push_back(&file);
  }
  if (dir.is_bucket() || dir.options().skips_forbidden) KEEL_RETURN_IF_ERROR(CheckMayRead(dir, headers));
  KEEL_RETURN_IF_ERROR(CheckFiles(dir, Checked::kHeader, headers));
  KEEL_RETURN_IF_ERROR(CheckFiles(dir, Checked::kContents, contents));
  // Retention may have removed files since the listing.
  std::erase_if(files, [](const ArchiveFile& file) { return absl::IsNotFound(file.problem); });
  catalog.histories = GroupIntoHistories(std::move(files));
  return catalog;
}

std::vector<const ArchiveFile*> UsableFiles(const History& history, FileKind kind) {
  std::vector<const ArchiveFile*> files;
  for (const ArchiveFile& file : history.files) {
    if (file.is_usable() && file.name.kind == kind) files.push_back(&file);
  }
  std::stable_sort(files.begin(), files.end(), [](const ArchiveFile* a, const ArchiveFile* b) {
    return std::tie(a->header.first.position.index, a->header.first.time) <
           std::tie(b->header.first.position.index, b->header.first.time);
  });
  return files;
}

Coverage CoverageOf(const History& history) {
  const std::vector<const ArchiveFile*> pieces = UsableFiles(history, FileKind::kPiece);
  auto next = pieces.begin();
  Coverage coverage;
  for (const ArchiveFile* base : UsableFiles(history, FileKind::kBase)) {
    const Moment& taken = base->header.first;
    if (!coverage.windows.empty() && taken.position.index <= coverage.windows.back().to.position.index) continue;
    Moment to = taken;
    for (; next != pieces.end() && (*next)->header.first.position.index <= to.position.index; ++next) {
      const Moment& last = (*next)->header.last;
      if (std::tie(last.position.index, last.time) > std::tie(to.position.index, to.time)) to = last;
    }
    coverage.windows.push_back({.from = taken, .to = to});
  }
  coverage.has_unreachable_end =
      coverage.windows.empty() || history.files.back().name.last_index > coverage.windows.back().to.position.index;
  return coverage;
}

Moment LastMomentOf(const History& history) {
  Moment last;
  for (const ArchiveFile& file : history.files) {
    if (file.is_usable() && file.header.last.time >= last.time) last = file.header.last;
  }
  return last;
}

std::set<uint32_t> FoundingFlagsOf(const History& history) {
  const FileList files = UsableFilesOf(history);
  if (files.empty()) return {};
  const ArchiveFile* const newest = std::ranges::max(files, {}, EndTime);
  std::map<uint64_t, uint32_t> last;
  for (const ArchiveFile* const file : files) {
    if (KnowsDirectory(newest, file->name.directory_id)) last[file->name.directory_id] = file->header.founding_flag;
  }
  std::set<uint32_t> flags;
  for (const auto& [directory, flag] : last) flags.insert(flag);
  return flags;
}

// The last file may be that of a lagging member.
int64_t HighestRevisionOf(const History& history) {
  int64_t revision = 0;
  for (const ArchiveFile& file : history.files) {
    if (file.is_usable()) revision = std::max(revision, file.header.last.position.revision);
  }
  return revision;
}

const History& LastInUse(const Catalog& catalog) {
  return *std::ranges::max_element(catalog.histories, {}, [](const auto& each) { return LastMomentOf(each).time; });
}

std::vector<std::string> MemberNames(const History& history) {
  std::set<std::string> names;
  for (const ArchiveFile& file : history.files) {
    if (file.is_usable()) names.insert(file.header.origin.member_name);
  }
  return {names.begin(), names.end()};
}

std::string MomentText(const Moment& moment) {
  return absl::StrCat("revision ", moment.position.revision, " (", TimeText(moment.time), ")");
}

}  // namespace keel::server::archive
