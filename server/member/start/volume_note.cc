#include "server/member/start/volume_note.h"

#include <algorithm>
#include <filesystem>
#include <iomanip>
#include <map>
#include <sstream>
#include <vector>
#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/small_file.h"
#include "server/cluster/healing/naming.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/peer/ancestry.h"
#include "server/member/bootstrap.h"
#include "server/member/member_ports.h"
#include "server/member/start/note_tip.h"
#include "server/member/start/other_paths.h"
#include "server/member/start/spare_note.h"
#include "storage/cache_folder.h"
#include "storage/volume_pin.h"

namespace keel::server {
namespace {

constexpr std::array<const char*, 3> kVolumeParts = {"", "/log", "/state"};

std::string NoteNameOf(const Config& config) { return NoteStemOf(config) + kVolumeNoteExtension; }

absl::Status WriteVolumeNote(const Config& config, const VolumeNote& note) {
  std::ostringstream text;
  text << note.cluster_id << " " << note.member_id << " " << note.directory_id << " " << note.starts << " "
       << note.applied_index << " " << note.applied_term << " " << note.was_forced << " " << note.started_at << " "
       << note.revision << " " << note.has_served << " " << note.was_emptied << " " << note.replaced_id << " "
       << note.flags_id << " " << note.consent << " " << note.rollback_revision << " " << note.was_exchanged << " "
       << note.has_writes << " " << note.predecessor_id << " " << note.applied_leader << " " << note.founding_id << " "
       << note.is_admitted << " " << std::quoted(storage::AbsoluteDir(config.data_dir)) << " "
       << std::quoted(note.peer_urls) << " " << std::quoted(note.ports) << " " << std::quoted(note.real_dir) << "\n";
  for (const storage::VolumePlace& place : note.places) text << place << "\n";
  for (const auto& [name, directory_id] : note.members) text << std::quoted(name) << " " << directory_id << "\n";
  absl::Status written = WriteNoteAndSpare(config, NoteNameOf(config), text.str());
  if (written.ok()) MakeNoteTip(config);
  return written;
}

std::optional<VolumeNote> ParseVolumeNote(const std::string& path, const std::string& content) {
  VolumeNote note{.path = path};
  std::istringstream text(content);
  text >> note.cluster_id >> note.member_id >> note.directory_id >> note.starts >> note.applied_index >>
      note.applied_term >> note.was_forced >> note.started_at >> note.revision >> note.has_served >> note.was_emptied >>
      note.replaced_id >> note.flags_id >> note.consent >> note.rollback_revision >> note.was_exchanged >>
      note.has_writes >> note.predecessor_id >> note.applied_leader >> note.founding_id >> note.is_admitted >>
      std::quoted(note.data_dir) >> std::quoted(note.peer_urls) >> std::quoted(note.ports) >>
      std::quoted(note.real_dir);
  for (storage::VolumePlace& place : note.places) text >> place;
  if (text.fail()) return std::nullopt;
  for (std::string name; text >> std::quoted(name);) text >> note.members[name];
  return note;
}

// Returns the note of the member's last start, also if that was on a tmpfs.
std::optional<VolumeNote> ReadNoteOrSpare(const Config& config) {
  const std::string path = storage::CachePathOf(NoteNameOf(config));
  std::optional<VolumeNote> note = ParseVolumeNote(path, ReadSmallFile(path).value_or(""));
  const SpareNote found = ReadSpareNote(config).value_or(SpareNote());
  std::optional<VolumeNote> spare = ParseVolumeNote(found.path, found.text);
  return spare.has_value() && (!note.has_value() || note->started_at < spare->started_at) ? spare : note;
}

// A tmpfs brings no data when it is mounted, so there is nothing to wait for unless another volume hides it.
std::optional<VolumeNote> UnlessOfTmpfs(std::optional<VolumeNote> note) {
  if (note.has_value() && note->places[0].is_tmpfs && !IsTmpfsCovered(note->places[0], note->real_dir))
    return std::nullopt;
  return note;
}

std::optional<VolumeNote> ReadWithoutTip(const std::string& path) {
  return UnlessOfTmpfs(ParseVolumeNote(path, ReadSmallFile(path).value_or("")));
}

std::optional<VolumeNote> WithTip(std::optional<VolumeNote> note) {
  if (note.has_value()) AddNoteTip(&*note);
  return note;
}

// Returns true if neither the noted directory nor one before it can have taken a write.
bool IsOfBlankStart(const VolumeNote& note) {
  return !note.is_admitted && !note.has_served && note.applied_index <= 1 && note.replaced_id == 0;
}

void DescribeProgress(const storage::StateStore& store, const joining::Ancestry& ancestry, VolumeNote* note) {
  const storage::AppliedPosition applied = store.applied();
  note->founding_id = store.beginning();
  note->applied_index = applied.index;
  note->applied_term = applied.term;
  note->applied_leader = LeaderOf(ancestry, applied.term);
  const joining::Layout layout = LayoutOf(store);
  note->rollback_revision = layout.rollback().revision();
  note->revision = store.current_revision().value();
  note->has_writes = store.current_revision().value() > 1;
  note->members.clear();
  note->peer_urls.clear();
  for (const storage::MemberRecord& member : store.members()) {
    if (member.name.empty() || member.id == note->member_id) continue;
    note->members[member.name] = member.directory.id;
    for (const std::string& url : member.peer_urls)
      absl::StrAppend(&note->peer_urls, note->peer_urls.empty() ? "" : ",", url);
  }
}

// Returns true if the directory has run on this host and was deleted, as when a script wipes a test cluster.
bool IsWipedHere(uint64_t directory_id, const std::vector<VolumeNote>& notes) {
  bool is_wiped = false;
  for (const VolumeNote& note : notes) {
    if (note.directory_id != directory_id && note.replaced_id != directory_id) continue;
    const std::optional<storage::VolumePlace> now = storage::FindVolumePlace(note.data_dir);
    const auto identity = storage::DataDir::ReadIdentity(note.data_dir);
    is_wiped = identity.ok() && identity->value_or(storage::MemberIdentity()).directory_id != directory_id &&
               now.has_value() && !LacksMount(note.places[0], *now);
    if (!is_wiped) break;
  }
  return is_wiped;
}

// Returns false if the member has applied nothing since the note.
bool Advance(const storage::StateStore& store, const joining::Ancestry& ancestry, VolumeNote* note) {
  if (note->applied_index == store.applied().index) return false;
  note->has_served = true;
  note->was_emptied = false;
  DescribeProgress(store, ancestry, note);
  return true;
}

uint32_t ConsentOf(const Config& config) {
  return config.form_empty || !config.restore_from.empty() ? Crc32c(config.restore_from) | 1 : 0;
}

// Returns the note of a run that has used the member's --form-empty or --restore-from up.
std::optional<VolumeNote> NoteOfSpentConsent(const Config& config) {
  if (ConsentOf(config) == 0) return std::nullopt;
  for (const std::optional<VolumeNote>& note : {ReadVolumeNote(config), ReadLastServedNote(config)}) {
    if (note.has_value() && note->consent == ConsentOf(config) && (MayHaveServed(*note) || note->was_emptied))
      return note;
  }
  return std::nullopt;
}

std::set<std::string> MembersThatMayHaveData(const VolumeNote& note) {
  if (note.members.empty()) return {};
  const std::vector<VolumeNote> notes = ReadAllVolumeNotes();
  std::set<std::string> names;
  for (const auto& [name, directory_id] : note.members) {
    if (directory_id == 0 || !IsWipedHere(directory_id, notes)) names.insert(name);
  }
  return names;
}

// A member without a note may have founded a cluster before its volume came, so either cluster can be the right one.
WrongVolume ChoiceOfCluster(const Config& config, const VolumeNote& note) {
  return {absl::StrCat(
      config.data_dir,
      " is on another volume now, which holds another cluster than that of the last run. Either choice loses any "
      "writes of the other cluster: unmount it or mount the former one to keep that of the last run, or remove ",
      note.path,
      " to keep this one, as after a late mount. Choose the same for all members, once all have their volumes")};
}

}  // namespace

// Members in sandboxes of one host may have the same path.
std::string NoteStemOf(const Config& config) {
  return storage::CacheNameOf(storage::AbsoluteDir(config.data_dir) + config.name);
}

std::optional<VolumeNote> ReadVolumeNoteAt(const std::string& path) { return WithTip(ReadWithoutTip(path)); }

std::optional<VolumeNote> ReadVolumeNote(const Config& config) {
  return WithTip(UnlessOfTmpfs(ReadNoteOrSpare(config)));
}

std::vector<VolumeNote> ReadAllVolumeNotes() {
  std::vector<VolumeNote> notes;
  for (const std::filesystem::path& path : storage::ListCacheFiles(kVolumeNoteExtension)) {
    if (std::optional<VolumeNote> note = ReadWithoutTip(path); note.has_value()) notes.push_back(*std::move(note));
  }
  return notes;
}

std::set<std::string> FormerPeers(const Config& config) {
  std::optional<VolumeNote> note = ReadVolumeNote(config);
  if (!note.has_value() || HasUnspentConsent(config)) return {};
  const uint64_t flags_id = ComputeIds(config).cluster_id;
  // A list of several members describes another cluster on purpose. Flags that name only this one may be incomplete.
  const bool names_others = config.join.empty() && config.initial_cluster.size() > 1;
  if (names_others && flags_id != note->cluster_id && flags_id != note->flags_id) return {};
  for (const InitialMember& initial : config.initial_cluster) note->members.erase(initial.name);
  return MembersThatMayHaveData(*note);
}

bool HasUnspentConsent(const Config& config) {
  return ConsentOf(config) != 0 && !NoteOfSpentConsent(config).has_value();
}

bool HasServedBeyond(const Config& config, const joining::RestoreSource& source) {
  const std::optional<VolumeNote> note = NoteOfSpentConsent(config);
  if (!note.has_value()) return false;
  if (source.archive_revision() == 0) return source.backup_id() != 0;
  // A restored cluster may be lost again before it has written into its own archive.
  const bool has_written =
      config.restore_from != config.archive_dir || note->restored_revision() > note->rollback_revision;
  return has_written && source.archive_revision() < note->restored_revision();
}

void WarnOfSpentConsent(const Config& config) {
  if (ConsentOf(config) == 0 || storage::DataDir::HasIdentity(config.data_dir).value_or(true)) return;
  if (config.form_empty ? MayFormEmpty(config) : FormerPeers(config).empty()) return;
  KEEL_LOG_WARN(absl::StrCat(config.form_empty ? "--form-empty" : "--restore-from",
                             config.form_empty ? " is ignored" : " passes over no absent member",
                             ", because the last run had it too; to renew it, remove the note and restart"),
                {{"note", NoteOfSpentConsent(config).value_or(VolumeNote()).path}});
}

void NoteVolumes(const Config& config, const storage::MemberIdentity& identity, const storage::StateStore& store,
                 const joining::Record& record, bool is_admitted) {
  VolumeNote note{"", identity.cluster_id, identity.member_id, identity.directory_id, identity.starts};
  note.is_admitted = is_admitted;
  note.was_forced = config.force_new_cluster;
  note.started_at = record.started_at();
  note.flags_id = ComputeIds(config).cluster_id;
  note.consent = ConsentOf(config);
  note.real_dir = storage::RealDir(config.data_dir);
  for (const Url& url : ListenUrlsOf(config)) absl::StrAppend(&note.ports, url.port, " ");
  const std::optional<VolumeNote> former = ReadVolumeNote(config);
  note.has_served = former.has_value() && former->directory_id == note.directory_id && former->has_served;
  note.was_emptied = former.has_value() && !note.has_served && (former->has_served || former->was_emptied) &&
                     store.applied().index <= 1 && store.current_revision().value() <= 1 && !MayFormEmpty(config);
  // A note from the first seconds of a cluster may not name all members yet.
  if (note.was_emptied && former.has_value() &&
      (former->members.size() + 1 >= store.members().size() ||
       (former->has_served && former->cluster_id != note.cluster_id)))
    note.was_emptied = !MembersThatMayHaveData(*former).empty();
  if (former.has_value())
    note.replaced_id = former->directory_id == note.directory_id ? former->replaced_id : former->directory_id;
  note.predecessor_id = FindPredecessor(config, identity);
  DescribeProgress(store, record.ancestry(), &note);
  for (size_t i = 0; i < kVolumeParts.size(); ++i) {
    const std::optional<storage::VolumePlace> place = storage::FindVolumePlace(config.data_dir + kVolumeParts[i]);
    if (!place.has_value()) return;
    note.places[i] = *place;
  }
  // After a mount during the start, these are the places of other files, so the former note must stay.
  if (!storage::VolumePin::Check(config.data_dir).ok()) return;
  // A failure is no warning, because a container often has no other place to write in, and its volumes are never late.
  if (const absl::Status written = WriteVolumeNote(config, note); !written.ok()) {
    KEEL_LOG_INFO(
        "cannot note the data's volume; if it can be mounted late, set CACHE_DIRECTORY to a folder outside it",
        {{"reason", std::string(written.message())}});
  }
  NotePath(config, identity.directory_id);
}

void NoteAdmission(const Config& config, const storage::MemberIdentity& identity) {
  std::optional<VolumeNote> note = ReadNoteOrSpare(config);
  if (note.has_value() && note->directory_id == identity.directory_id && !std::exchange(note->is_admitted, true))
    WriteVolumeNote(config, *note).IgnoreError();  // NoteProgress() makes up for it.
}

void NoteProgress(const Config& config, const storage::MemberIdentity& identity, const storage::StateStore& store,
                  const joining::Ancestry& ancestry) {
  std::optional<VolumeNote> note = ReadNoteOrSpare(config);
  if (!note.has_value() || note->directory_id != identity.directory_id) return;
  const bool has_folder_changed = ReadSpareNote(config).has_value();
  const bool has_advanced = Advance(store, ancestry, &*note);
  // After a failure, the next call tries again.
  if ((has_advanced || has_folder_changed) && WriteVolumeNote(config, *note).ok() && has_folder_changed)
    NotePath(config, identity.directory_id);
}

void NoteExchange(const Config& config, VolumeNote note) {
  if (!std::exchange(note.was_exchanged, true))
    WriteVolumeNote(config, note).IgnoreError();  // The next look tries again.
}

bool NoteForce(const Config& config) {
  std::optional<VolumeNote> note = ReadVolumeNote(config);
  if (!note.has_value()) return false;
  note->was_forced = config.force_new_cluster;
  return WriteVolumeNote(config, *note).ok();
}

bool IsRestoreFromBefore(absl::Time time, const Config& config) {
  const auto identity = storage::DataDir::ReadIdentity(config.data_dir).value_or(std::nullopt);
  const absl::Time made = storage::ModifiedAt(absl::StrCat(config.data_dir, "/", storage::kIdentityName));
  return identity.has_value() && identity->starts == 0 && made != absl::InfinitePast() && made < time;
}

bool IsFellowsDirectory(const Config& config, const VolumeNote& note, const FoundOnVolumes& found) {
  return found.own.directory_id() != note.directory_id && found.name != config.name && !config.force_new_cluster &&
         (note.members.contains(found.name) || (found.own.cluster_id() == note.cluster_id && found.starts > 0));
}

std::optional<WrongVolume> FindWrongVolume(const Config& config, const VolumeNote& note, const FoundOnVolumes& found) {
  using joining::Standing;
  const std::string or_else = absl::StrCat(", or remove ", note.path, " to go on without what this member had");
  const bool is_same = found.own.directory_id() == note.directory_id;
  if (IsFellowsDirectory(config, note, found)) {
    return WrongVolume{absl::StrCat(MisnamedText(config.name, found.name),
                                    ". To let the members exchange their directories, remove ", note.path)};
  }
  // A fresh restore has never been started. It is the operator's will, unless the member has gone on since it was made,
  // as a process that has not been stopped for it always has.
  const absl::Time ran_until = found.has_run ? absl::InfiniteFuture() : storage::ModifiedAt(note.path);
  const bool is_foreign = !is_same && !IsOfBlankStart(note) &&
                          (found.starts > 0 || (note.has_served && IsRestoreFromBefore(ran_until, config)));
  const bool is_other_cluster = is_foreign && found.founding_id != note.founding_id;
  const std::array<bool, 3> is_absent = {found.own.directory_id() == 0 || is_foreign,
                                         is_same && found.own.log() == Standing::MISSING,
                                         is_same && found.own.state() == Standing::MISSING};
  // The log brings an older state up to date.
  const std::array<bool, 3> is_older = {is_same && found.starts < note.starts,
                                        is_same && !is_absent[1] && found.log_end < note.applied_index, false};
  for (size_t i = 0; i < kVolumeParts.size(); ++i) {
    const std::string part = config.data_dir + kVolumeParts[i];
    const std::optional<storage::VolumePlace> now =
        is_absent[i] || is_older[i] ? storage::FindVolumePlace(part) : std::nullopt;
    if (!now.has_value()) continue;
    const storage::VolumePlace& noted = note.places[i];
    if (LacksMount(noted, *now)) {
      if (is_other_cluster && now->mounts > 0 && now->point_size >= noted.point_size)
        return ChoiceOfCluster(config, note);
      return WrongVolume{
          absl::StrCat(part, " was on a volume of its own, which is not mounted; mount it",
                       is_other_cluster ? " in the place of the other cluster that is there now" : "",
                       is_older[i] ? ". If you have moved it, this copy is incomplete: bring all of it" : "", or_else)};
    }
    // An empty volume is a slip that the operator will undo.
    const bool is_replaceable = (i == 1 && is_older[i]) || (i == 2 && found.has_older_state);
    if (is_replaceable && found.replaces_parts) continue;
    const bool has_moved = HasMoved(noted, *now);
    const bool is_exchanged = has_moved || now->file_system != noted.file_system;
    if (is_older[i] && (is_exchanged || ((found.has_run || note.was_exchanged) && now->inode != noted.inode)))
      return WrongVolume{
          absl::StrCat(part, " has been mounted over or exchanged, and is an older copy or damaged; undo that",
                       or_else),
          is_replaceable};
    // An empty volume in the very same place is a replaced disk, but no peer can refill that of a single member.
    if (found.own.directory_id() == 0 && now->mounts > 0 && is_exchanged && !has_moved && note.members.empty() &&
        note.has_writes && !HasUnspentConsent(config)) {
      return WrongVolume{absl::StrCat(part,
                                      " is on another volume now, which is empty, and no other member has its writes; "
                                      "mount the right one, or restore a backup",
                                      or_else)};
    }
    if (!is_absent[i] || now->mounts == 0 || !(is_foreign ? is_exchanged : has_moved)) continue;
    if (is_other_cluster) return ChoiceOfCluster(config, note);
    return WrongVolume{
        absl::StrCat(
            part,
            " is on another volume now, which lacks this member's latest files; unmount it or mount the right one",
            or_else),
        is_replaceable};
  }
  return std::nullopt;
}

}  // namespace keel::server
