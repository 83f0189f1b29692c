#pragma once

// The rules of ArchiveAudit: which pauses a member keeps in the file JOIN, and what the archive says about them. These
// functions do no I/O.

#include <cstdint>
#include <optional>
#include <vector>
#include "absl/time/time.h"
#include "proto/joining.pb.h"
#include "server/upkeep/archive/known_log.h"
#include "server/upkeep/archive/pause.h"

namespace keel::server {

// Returns true if no quorum has answered the member since its last pause began.
bool IsPaused(const joining::Record& record);
// Notes that the member has not served since `from`, when it had that entry. An earlier pause that has not ended goes
// on.
void BeginPause(absl::Time from, uint64_t held_index, joining::Record* record);

// Says which earlier clusters count for a first pause if a late archive shows them. The values are as in
// archive::Pause.
struct EarlierClusters {
  uint32_t founding_flag = 0;
  int64_t loaded_revision = 1;
};
// Replaces all pauses by the time before a first start. `sponsor` is of the cluster, or null if that is new too. A new
// cluster can only lack the writes of `earlier` ones, so without them it has no pause.
void BeginFirstPause(const joining::Standing* sponsor, std::optional<EarlierClusters> earlier, joining::Record* record);
// Returns true if the pause reaches back to the founding, so that the consent for an outage does not cover it.
bool PrecedesOutages(const joining::Pause& pause);
// Notes that a read with a quorum, which began at `until`, has left the member at `resumed`.
void EndPause(absl::Time until, const archive::Position& resumed, joining::Record* record);
// Returns the finding of the last pause that has one, or nullopt.
std::optional<joining::PassedOver> LastFinding(const joining::Record& record);
// A recovery or an accepted loss on any member is the operator's consent for that outage, but for no earlier pause.
void ForgetPauseOf(const joining::Rollback& rollback, const joining::Ancestry& ancestry, joining::Record* record);

// One comparison of a member's pauses with its archive.
class PauseCheck {
 public:
  struct Member {
    archive::Origin origin;
    joining::Ancestry ancestry;
    std::vector<joining::Rollback> consents;  // These are the ConsentsOf() its layout.
    bool has_static_flags = false;
  };

  PauseCheck(const joining::Record& record, Member member);

  const std::vector<archive::Pause>& pauses() const { return pauses_; }
  uint64_t cluster_id() const { return member_.origin.cluster_id; }
  // Returns the notes that the archive lacks for the standing findings.
  std::vector<archive::LossNote> MissingNotes(const archive::Catalog& catalog) const;

  // Notes that a read with a quorum, which began after the archive was listed, has ended at this entry.
  void Confirm(uint64_t index, const joining::Ancestry& ancestry);
  bool ShowsLoss(const archive::Catalog& catalog) const;
  bool ShowsNewLoss(const archive::Catalog& catalog) const;  // It passes over those of the standing findings.
  // Puts the outcome into `record`, and returns true if a finding has changed. A pause stays after a clean look,
  // because that may have been into a mount point or a mistyped place.
  bool Conclude(const archive::Catalog& catalog, joining::Record* record) const;

 private:
  archive::LossNote NoteOf(const joining::PassedOver& finding) const;
  std::optional<joining::PassedOver> FindPassedOver(const archive::Catalog& catalog, const archive::Pause& pause) const;

  Member member_;
  archive::KnownLog log_;
  std::vector<archive::LossNote> standing_;
  std::vector<archive::Pause> pauses_;
  uint64_t confirmed_index_ = UINT64_MAX;
};

}  // namespace keel::server
