#include "server/upkeep/archive/catalog.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/files.h"
#include "storage/disk.h"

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
  std::stable_sort(histories.begin(), histories.end(),
                   [](const History& a, const History& b) { return BeginOf(OldestOf(a)) < BeginOf(OldestOf(b)); });
  return histories;
}

absl::Status ReadFurther(const std::string& dir, Checked depth, ArchiveFile* file) {
  if (file->checked == Checked::kName) {
    KEEL_ASSIGN_OR_RETURN(file->header, ReadHeader(dir, file->name));
  }
  if (depth == Checked::kHeader) return absl::OkStatus();
  return ReadBody(dir, file->header, [](std::string_view) { return absl::OkStatus(); });
}

}  // namespace

absl::Status CheckFile(const std::string& dir, Checked depth, ArchiveFile* file) {
  if (depth <= file->checked || !file->problem.ok()) return absl::OkStatus();
  absl::Status read = ReadFurther(dir, depth, file);
  if (!read.ok() && !absl::IsDataLoss(read) && !absl::IsUnimplemented(read)) return read;
  file->problem = std::move(read);
  file->checked = depth;
  return absl::OkStatus();
}

absl::StatusOr<Catalog> ScanArchive(const std::string& dir, absl::FunctionRef<Checked(const FileName&)> depth) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<std::string> names, storage::Disk::Real().List(dir));
  Catalog catalog{.dir = dir};
  std::vector<ArchiveFile> files;
  for (const std::string& text : names) {
    const std::optional<FileName> name = FileName::Parse(text);
    if (!name.has_value()) {
      if (!text.starts_with('.') && text != "lost+found") ++catalog.other_files;
      continue;
    }
    ArchiveFile file{.name = *name};
    const absl::Status checked = CheckFile(dir, depth(*name), &file);
    if (absl::IsNotFound(checked)) continue;  // Retention has removed the file since the listing.
    KEEL_RETURN_IF_ERROR(checked);
    files.push_back(std::move(file));
  }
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
