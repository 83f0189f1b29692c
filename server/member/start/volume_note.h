#pragma once

// A member notes outside its data directory on which volumes it has run, and how far. Without the note, a volume that
// is not mounted would look like a first start or a lost log, and an old copy on another one like the member's data.
//
// The note is a text file in storage::CacheFolder(). Its first line has the numbers and the four texts of a VolumeNote,
// the next three have a storage::VolumePlace each, and the others a member. It may have a copy (spare_note.h) and a tip
// (note_tip.h).

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "absl/time/time.h"
#include "proto/joining.pb.h"
#include "server/member/config.h"
#include "storage/data_dir.h"
#include "storage/mount_table.h"
#include "storage/state/state_store.h"

namespace keel::server {

inline constexpr char kVolumeNoteExtension[] = ".volume";

struct VolumeNote {
  std::string path;
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  uint64_t directory_id = 0;
  uint64_t starts = 0;
  uint64_t founding_id = 0;
  uint64_t applied_index = 0;  // After a power cut it may be a few seconds old.
  uint64_t applied_term = 0;
  uint64_t applied_leader = 0;    // The process that has led that term, or zero.
  bool was_forced = false;        // The start had --force-new-cluster.
  int64_t started_at = 0;         // As in joining::Record.
  int64_t revision = 0;           // It is older than `applied_index` if that comes from the tip.
  bool has_served = false;        // The directory has applied an entry here, in any of its runs.
  bool is_admitted = false;       // A founding has admitted the directory, so it may acknowledge entries.
  bool was_emptied = false;       // The directory is still blank, and a former peer may have its cluster's data.
  bool was_exchanged = false;     // The running member has found other files in the place of its own.
  bool has_writes = false;        // The revision has moved.
  uint64_t predecessor_id = 0;    // The directory that had served last at these peer URLs when this one was new.
  uint64_t replaced_id = 0;       // The directory that has run here before this one, or zero.
  uint64_t flags_id = 0;          // The cluster id that follows from --initial-cluster.
  uint32_t consent = 0;           // A hash of --restore-from and --form-empty, or zero without them.
  int64_t rollback_revision = 0;  // That of the last Rollback.
  std::array<storage::VolumePlace, 3> places;    // They are those of the data directory, its log and its state.
  std::string data_dir = {};                     // It is absolute.
  std::string peer_urls = {};                    // Those of the other members, with commas between them.
  std::string ports = {};                        // The member has listened on these. They have spaces between them.
  std::string real_dir = {};                     // It is `data_dir` after following the links that the start has found.
  std::map<std::string, uint64_t> members = {};  // The directory ids of the other members, by name.

  int64_t restored_revision() const { return rollback_revision != 0 ? revision : 0; }  // Zero without any rollback.
};

// The note shows a new member's first entries only after a moment, but its admission before them.
inline bool MayHaveServed(const VolumeNote& note) { return note.has_served || note.is_admitted; }

// Returns the stem of this member's names in the folder of the notes. It follows from --name and --data-dir.
std::string NoteStemOf(const Config& config);

// Returns nullopt if the member has no note that can be read.
std::optional<VolumeNote> ReadVolumeNote(const Config& config);
std::optional<VolumeNote> ReadVolumeNoteAt(const std::string& path);
// Returns the notes of all members that share this one's folder, without their tips.
std::vector<VolumeNote> ReadAllVolumeNotes();
// These three write the note at a member's start, and keep it up to date. A failure stops nothing.
void NoteVolumes(const Config& config, const storage::MemberIdentity& identity, const storage::StateStore& store,
                 const joining::Record& record, bool is_admitted);
void NoteAdmission(const Config& config, const storage::MemberIdentity& identity);
void NoteProgress(const Config& config, const storage::MemberIdentity& identity, const storage::StateStore& store,
                  const joining::Ancestry& ancestry);
// Sets `was_exchanged`, so that a restart does not pass for the operator's consent.
void NoteExchange(const Config& config, VolumeNote note);
// Sets `was_forced` from the flags. Returns false if there is no note, or it cannot be written.
bool NoteForce(const Config& config);

// Returns the members that have served with this emptied one, may still have the data, and are not in
// --initial-cluster. Returns none if a flag asks for a new cluster, and is not left over from the last run.
std::set<std::string> FormerPeers(const Config& config);
// Returns true if the member has --form-empty or --restore-from, and has not served with that flag in its last run.
// That run may have been on another path.
bool HasUnspentConsent(const Config& config);
inline bool MayFormEmpty(const Config& config) { return config.form_empty && HasUnspentConsent(config); }
// Returns true if the member's last run had this --restore-from too, and its `source` may lack later writes. A backup
// always may, also if a job has renewed the file. An archive does if it ends before the note.
bool HasServedBeyond(const Config& config, const joining::RestoreSource& source);
// Logs how to go on if FormerPeers() or MayFormEmpty() ignores a flag of an empty member.
void WarnOfSpentConsent(const Config& config);

struct FoundOnVolumes {
  const joining::Standing& own;  // Its directory id is zero if the directory is empty.
  uint64_t starts = 0;
  uint64_t log_end = 0;
  bool has_run = false;          // This process has written the note.
  std::string name = {};         // The directory was made for the member of this name.
  bool has_older_state = false;  // The state opens, but the log no longer goes on from it.
  bool replaces_parts = false;   // Peers will replace the log or the state, on whichever volume that now is.
  uint64_t founding_id = 0;      // It is zero if the state does not open.
};

struct WrongVolume {
  std::string advice;
  bool is_replaceable = false;  // A volume with older files has taken the place of the log or the state alone.
};

// Returns true if the directory was restored before `time`, and has never been started.
bool IsRestoreFromBefore(absl::Time time, const Config& config);
// Returns true if the directory is that of another member of the note's cluster. It would take this member's note.
bool IsFellowsDirectory(const Config& config, const VolumeNote& note, const FoundOnVolumes& found);
// Finds a volume that is not that of the note, and lacks something that the member had.
std::optional<WrongVolume> FindWrongVolume(const Config& config, const VolumeNote& note, const FoundOnVolumes& found);

}  // namespace keel::server
