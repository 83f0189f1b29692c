#include "server/member/start/archived_run.h"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "server/member/joining/restore_source.h"
#include "server/member/start/later_copy.h"
#include "server/member/start/other_paths.h"
#include "server/member/start/volume_note.h"
#include "server/upkeep/archive/catalog.h"
#include "server/upkeep/archive/contest.h"
#include "server/upkeep/archive/file_facts.h"
#include "server/upkeep/archive/options.h"
#include "server/upkeep/archive/own_files.h"
#include "server/upkeep/archive/spool.h"

namespace keel::server {
namespace {

// A member that gets its answer within this time does not have to refuse clients.
constexpr std::chrono::milliseconds kQuickArchiveLook(300);
constexpr char kIfRehearsal[] = "; if that was a rehearsal, start once without --archive-dir after it has ended";
constexpr size_t kLaterFilesReadMax = archive::kBucketReadsMax;

std::string SpoolDir(const Config& config) { return config.data_dir + "/" + archive::kSpoolName; }

void ReadHeaders(const archive::Location& place, std::vector<archive::ArchiveFile>* files) {
  std::vector<archive::ArchiveFile*> unread(files->size());
  std::ranges::transform(*files, unread.begin(), [](archive::ArchiveFile& file) { return &file; });
  CheckFiles(place, archive::Checked::kHeader, unread).IgnoreError();  // A file that is not read is no evidence.
}

// Returns true if another copy of the directory has written the `next` files. The directory's own future would begin
// with a base, or where its last piece has ended.
bool AreOfTwin(const std::vector<archive::ArchiveFile>& next, const std::optional<archive::Moment>& sealed) {
  return sealed.has_value() && !next.empty() && std::ranges::all_of(next, [&sealed](const archive::ArchiveFile& file) {
           return file.is_usable() && !file.is_base() && file.header.first.time != sealed->time;
         });
}

// Returns the last entry beyond `held.last_index` that the directory has archived since `started`, or zero. An earlier
// file with such entries belongs to a branch that the directory has left knowingly.
uint64_t FindForgottenIndex(const archive::Location& place, const archive::FileName& held, absl::Time started,
                            const std::optional<archive::Moment>& sealed) {
  std::vector<archive::ArchiveFile> later;
  std::vector<archive::ArchiveFile> next;
  for (const auto& [sequence, names] : ListFilesOf(place, held, held.ToString())) {
    if (sequence <= held.sequence) continue;
    for (const archive::FileName& name : names) {
      if (sequence == held.sequence + 1) next.push_back({.name = name});
      if (name.last_index > held.last_index) later.push_back({.name = name});
    }
  }
  if (later.empty()) return 0;
  ReadHeaders(place, &next);
  if (AreOfTwin(next, sealed)) return 0;
  // A forgotten run goes on with the next sequence numbers, so the first files tell.
  later.resize(std::min(later.size(), kLaterFilesReadMax));
  ReadHeaders(place, &later);
  uint64_t index = 0;
  for (const archive::ArchiveFile& file : later) {
    if (file.is_usable() && file.header.last.time > started) index = std::max(index, file.name.last_index);
  }
  return index;
}

// Returns the last entry that any member of the cluster has archived, or zero.
uint64_t FindArchivedIndex(const archive::Location& place, uint64_t cluster_id) {
  uint64_t index = 0;
  for (const std::string& text : place.List(archive::IdText(cluster_id)).value_or(std::vector<std::string>())) {
    const std::optional<archive::FileName> name = archive::FileName::Parse(text);
    if (name.has_value() && name->cluster_id == cluster_id) index = std::max(index, name->last_index);
  }
  return index;
}

// Returns the last file of each directory.
std::map<uint64_t, archive::ArchiveFile> ReadLastFiles(const archive::Location& place) {
  std::map<uint64_t, archive::ArchiveFile> latest;
  for (const std::string& text : place.List("").value_or(std::vector<std::string>())) {
    const std::optional<archive::FileName> name = archive::FileName::Parse(text);
    if (name.has_value() && name->sequence >= latest[name->directory_id].name.sequence)
      latest[name->directory_id].name = *name;
  }
  for (auto& [writer, file] : latest)
    CheckFile(place, archive::Checked::kHeader, &file).IgnoreError();  // A file that is not read is no evidence.
  return latest;
}

// As archive::FindSuccessorOf(). Each header costs a request to a bucket, so the last files must give a cause first.
int64_t FindSuccessor(const archive::Location& place, uint64_t directory_id, uint64_t given_up_id, int64_t revision,
                      absl::Time served) {
  const auto is_later = [&](const auto& last) {
    const archive::ArchiveFile* const file = &last.second;
    return file->is_usable() && EndTime(file) > served && !KnowsDirectory(file, directory_id);
  };
  if (std::ranges::none_of(ReadLastFiles(place), is_later)) return 0;
  const auto catalog = archive::ScanArchive(place, [](const archive::FileName&) { return archive::Checked::kHeader; });
  return catalog.ok() ? archive::FindSuccessorOf(*catalog, directory_id, given_up_id, revision, served, absl::Now())
                      : 0;
}

// Nothing is committed without the only voter. So another member with later entries has followed a copy of it, which
// need not have archived anything itself. Returns that member's last revision, or zero.
int64_t FindFollowerOfCopy(const archive::Location& place, const LastRun& run) {
  int64_t revision = 0;
  for (const auto& [writer, file] : ReadLastFiles(place)) {
    if (writer == run.held.directory_id || !file.is_usable() || !KnowsDirectory(&file, run.held.directory_id)) continue;
    const bool is_later = run.alive < ServedTime(&file) && EndTime(&file) <= absl::Now() + archive::kClockSkewMax;
    if (is_later && EndIndex(&file) > run.held.last_index) revision = std::max(revision, EndRevision(&file));
  }
  return revision;
}

// Returns the highest revision in the archive if none of its writers has known one of the `directories`, or else zero.
int64_t FindStrangersRevision(const archive::Location& place, const std::set<uint64_t>& directories) {
  const auto is_live = [&directories](uint64_t id) { return id != 0 && directories.contains(id); };
  int64_t revision = 0;
  for (const auto& [writer, file] : ReadLastFiles(place)) {
    if (is_live(writer) || std::ranges::any_of(file.header.origin.member_directories, is_live)) return 0;
    if (file.is_usable()) revision = std::max(revision, file.header.last.position.revision);
  }
  return revision;
}

}  // namespace

archive::Progress ReadArchiveProgress(const Config& config) {
  return archive::Spool(&storage::Disk::Real(), SpoolDir(config)).ReadProgress().value_or(archive::Progress());
}

// A version before 0.4 has not noted its start.
absl::Time LastRunEnd(const archive::Progress& progress, const joining::Record& record) {
  return std::max(absl::FromUnixMicros(record.started_at()), progress.sealed.value_or(archive::Moment()).time);
}

std::string ArchivedRun::FindPassedOver(const joining::Standing& member) {
  if (config_.archive_dir.empty() || !config_.restore_from.empty() || MayFormEmpty(config_) ||
      member.rollback_index() != 0)
    return "";
  std::set<uint64_t> directories = {member.directory_id()};
  for (const joining::Standing::Member& listed : member.members()) directories.insert(listed.directory_id());
  const auto find = [place = config_.archive_dir, directories] { return FindStrangersRevision(place, directories); };
  const uint64_t revision = Look(absl::StrCat("joins/", member.founding_id()), find, Patience()).value_or(0);
  if (revision <= 1) return "";
  return absl::StrCat("the cluster was founded without the writes in the --archive-dir of ", config_.name,
                      ", which has an earlier cluster up to revision ", revision);
}

int64_t ArchivedRun::FindHighestRevision() {
  if (config_.archive_dir.empty()) return 0;
  const auto find = [place = config_.archive_dir] { return FindStrangersRevision(place, {}); };
  return static_cast<int64_t>(Look("highest", find, Patience()).value_or(0));
}

std::chrono::milliseconds ArchivedRun::Patience() const {
  return std::chrono::milliseconds(static_cast<int64_t>(kPatienceTimeouts) * config_.election_ms);
}

std::optional<uint64_t> ArchivedRun::Look(const std::string& question, const std::function<uint64_t()>& find,
                                          std::chrono::milliseconds first_wait) {
  const auto [asked, is_new] = answers_.try_emplace(question);
  std::shared_future<uint64_t>& answer = asked->second;
  if (is_new) {
    const auto found = std::make_shared<std::promise<uint64_t>>();
    answer = found->get_future();
    if (!looks_.Run([found, find] { found->set_value(find()); }, [] {})) found->set_value(0);
    answer.wait_for(first_wait);
  }
  if (answer.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
  return answer.get();
}

void ArchivedRun::Compare(const joining::Record& record, const Bootstrapped& data, Situation* situation) {
  joining::Standing& own = situation->own;
  const std::string& place = config_.archive_dir;
  if (place.empty() || !CanVote(own) || !situation->damage.empty()) return;
  const std::string directory = absl::StrCat(own.directory_id(), "/", own.last_index(), "/", record.started_at());
  if (std::exchange(compared_, directory) != directory) answers_.clear();
  const auto look = [&](const std::string& question, const std::function<uint64_t()>& find) {
    const std::optional<uint64_t> answer = Look(question, find, kQuickArchiveLook);
    if (!answer.has_value()) own.set_reads_archive(true);
    return answer.value_or(0);
  };
  if (own.cluster_id() == 0 && config_.join.empty() && !MayFormEmpty(config_)) {
    // The flags give another id than the cluster has once it has grown, or was restored with another token.
    const auto find = [place, id = ComputeIds(config_).cluster_id,
                       noted = ReadVolumeNote(config_).value_or(VolumeNote()).cluster_id] {
      return std::max(FindArchivedIndex(place, id), noted != 0 && noted != id ? FindArchivedIndex(place, noted) : 0);
    };
    situation->is_archived = look("empty", find) > 1;  // A member has the first entry before any founding.
  } else if (own.cluster_id() == 0 && config_.join.empty() && !config_.repeat_restore) {
    const auto find = [config = config_] {
      return HasArchivedBeyond(config, {}, FindArchiveReach({.place = config.archive_dir}).value_or(ArchiveReach()));
    };
    situation->is_archived = look("flag", find) != 0;
  }
  if (!HasState(own)) return;
  const archive::Progress progress = ReadArchiveProgress(config_);
  const archive::FileName held{.cluster_id = own.cluster_id(),
                               .directory_id = own.directory_id(),
                               .sequence = progress.next_sequence - 1,
                               .last_index = own.last_index()};
  const absl::Time started = LastRunEnd(progress, record);
  const uint64_t forgotten = look("own", [place, held, started, sealed = progress.sealed] {
    return FindForgottenIndex(place, held, started, sealed);
  });
  if (forgotten != 0) {
    own.set_is_set_back(true);
    own.set_forgotten_index(forgotten);
    own.set_synced_index(std::max(own.synced_index(), forgotten));
    situation->damage = absl::StrCat("the log ends with entry ", own.last_index(),
                                     ", but the member has archived entry ", forgotten, " in ", place, kIfRehearsal);
    return;
  }
  // Only its own files show until when the directory has served. A recovery has the operator's consent already.
  if (!progress.sealed.has_value() || record.owed_rollback().advances_revision()) return;
  const uint64_t given_up_id = DirectoryOfRemovedNote(config_);
  const auto find = [place, id = own.directory_id(), given_up_id, revision = data.store->current_revision().value(),
                     served = absl::FromUnixMicros(record.started_at())] {
    return FindSuccessor(place, id, given_up_id, revision, served);
  };
  uint64_t reached = look(absl::StrCat("successor/", given_up_id), find);
  if (reached == 0) {
    const LastRun run{.held = held,
                      .last_term = own.last_term(),
                      .ancestry = own.ancestry(),
                      .spool = SpoolDir(config_),
                      .alive = started};
    reached = look("copy", [place, run, is_alone = IsOnlyVoter(own)] {
      const int64_t revision = FindLaterCopy(place, run, absl::Now());
      return revision == 0 && is_alone ? FindFollowerOfCopy(place, run) : revision;
    });
    own.set_has_later_copy(reached != 0);
  }
  if (reached == 0) return;
  own.set_is_superseded(true);
  own.set_superseded_start(data.identity.starts);
  situation->damage = absl::StrCat(
      place,
      own.has_later_copy() ? " has files of a copy of this directory" : " has another cluster, a recovery or a restore",
      " from after this member's last run, up to revision ", reached, kIfRehearsal);
}

}  // namespace keel::server
