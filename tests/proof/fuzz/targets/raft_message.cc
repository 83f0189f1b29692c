// Input: records, each an event at member 1 of three. A record's first byte is its Event.

#include "base/check.h"
#include "raft/wire.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/mutation.h"
#include "tests/proof/fuzz/target.h"
#include "tests/unit/raft/rig.h"

namespace keel::fuzz {
namespace raft_target {

using raft::MemberId;
using raft::Rig;

enum Event : char {
  kMessage = 'M',   // A raftpb.Message arrives. Unknown bytes also mean kMessage.
  kSnapshot = 'N',  // A snapshot arrives. The rest of the record is its first raftpb.SnapshotChunk.
  kDisk = 'D',      // The pending writes, applies and installs complete.
  kTicks = 'T',     // The clock ticks. The record gives the number of ticks.
  kCampaign = 'C',
  kPropose = 'P',
  kRead = 'R',
  kReplace = 'X',  // Proposes to replace member 3 with member 4.
};

std::string Encode(const raft::Message& message) {
  raftpb::Message encoded;
  raft::EncodeMessage(message, &encoded);
  return encoded.SerializeAsString();
}

absl::StatusOr<raft::Message> Decode(std::string_view bytes) {
  raftpb::Message encoded;
  if (!encoded.ParseFromString(std::string(bytes))) return absl::InvalidArgumentError("not a message");
  return raft::DecodeMessage(std::move(encoded));
}

void CheckRoundTrip(const raft::Message& message) {
  const std::string bytes = Encode(message);
  const absl::StatusOr<raft::Message> again = Decode(bytes);
  KEEL_CHECK(again.ok() && Encode(*again) == bytes) << raft::MessageName(message) << " " << again.status();
}

std::string Fingerprint(const raft::Core& core) {
  std::string bytes;
  core.AppendFingerprint(&bytes);
  return bytes;
}

bool Deliver(std::string_view bytes, Rig* rig) {
  absl::StatusOr<raft::Message> message = Decode(bytes);
  if (!message.ok()) return false;
  CheckRoundTrip(*message);
  const std::string before = Fingerprint(rig->core);
  const absl::Status status = rig->core.Step(*std::move(message));
  if (absl::IsInvalidArgument(status) || absl::IsFailedPrecondition(status)) {
    KEEL_CHECK(!rig->core.HasReady() && Fingerprint(rig->core) == before) << "refused, but not ignored: " << status;
  }
  return status.ok();
}

bool OfferSnapshot(std::string_view bytes, Rig* rig) {
  raftpb::SnapshotChunk chunk;
  if (!chunk.ParseFromString(std::string(bytes))) return false;
  const absl::StatusOr<raft::SnapshotMeta> meta = raft::DecodeSnapshotMeta(chunk.meta());
  return meta.ok() && rig->core.OfferSnapshot(MemberId(chunk.hello().from()), raft::Term(chunk.term()), *meta);
}

void FinishDiskWork(Rig* rig) {
  rig->Sync();
  rig->Apply();
  if (const std::optional<raft::SnapshotMeta> meta = std::exchange(rig->install, std::nullopt)) {
    rig->applies.clear();
    rig->core.OnSnapshotInstalled(*meta);
  }
}

// Returns false if the event is a message or a snapshot that was refused.
bool Perform(std::string_view record, uint64_t step, Rig* rig) {
  bool accepted = true;
  switch (TakeByte(&record)) {
    case kSnapshot:
      accepted = OfferSnapshot(record, rig);
      break;
    case kDisk:
      FinishDiskWork(rig);
      break;
    case kTicks:
      rig->Tick(TakeByte(&record) % (3 * raft::kElectionTicks));
      break;
    case kCampaign:
      rig->core.Campaign();
      break;
    case kPropose:
      rig->Propose("command").IgnoreError();
      break;
    case kRead:
      rig->core.ReadIndex(raft::ReadId(step));
      break;
    case kReplace:
      rig->Change({.add_voters = {MemberId(4)}, .remove = {MemberId(3)}}).IgnoreError();
      break;
    default:
      accepted = Deliver(record, rig);
  }
  rig->Drain();
  return accepted;
}

// Plays the input's events. The core itself checks its invariants at every step (raft/invariants.h).
bool Run(std::string_view input) {
  Rig rig(3);
  uint64_t step = 0;
  bool accepted = true;
  for (const std::string& record : SplitRecords(input)) {
    accepted = Perform(record, ++step, &rig) && accepted;
    if (rig.core.status().data_loss) return false;  // A real member would exit here.
    // Every message that the core sends must survive encoding and decoding, whatever the input was.
    for (const raft::Message& message : std::exchange(rig.sent, {})) CheckRoundTrip(message);
  }
  return accepted;
}

void MutateRecord(std::string* record, Random* random) {
  raftpb::Message message;
  raftpb::SnapshotChunk chunk;
  if (record->starts_with(kMessage)) MutateEncodedField(&message, 1, record, random);
  if (record->starts_with(kSnapshot)) MutateEncodedField(&chunk, 1, record, random);
}

// Runs three real cores, and records member 1's events as a seed.
class Recording {
 public:
  Recording() {
    for (uint64_t id = 1; id <= 3; ++id) {
      raft::CoreOptions options = raft::RigOptions();
      options.id = MemberId(id);
      rigs_.push_back(std::make_unique<Rig>(options, raft::RigState(3)));
    }
  }

  // Performs the event and all that follows from it.
  void Play(uint64_t member, const std::string& record) {
    Happen(member, record);
    for (bool busy = true; busy;) {
      busy = false;
      for (uint64_t id = 1; id <= rigs_.size(); ++id) {
        Rig& rig = *rigs_[id - 1];
        if (!rig.queue.empty() || rig.install.has_value()) Happen(id, WithByte(kDisk, ""));
        for (const raft::Message& message : std::exchange(rig.sent, {})) {
          if (message.to.value() <= rigs_.size()) Happen(message.to.value(), WithByte(kMessage, Encode(message)));
          busy = true;
        }
      }
    }
  }
  std::string input() const { return JoinRecords(records_); }

 private:
  void Happen(uint64_t member, const std::string& record) {
    if (member == 1) records_.push_back(record);
    Perform(record, records_.size(), rigs_[member - 1].get());
  }

  std::vector<std::unique_ptr<Rig>> rigs_;
  std::vector<std::string> records_;
};

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds;
  for (const uint64_t leader : {1, 2}) {
    Recording recording;
    recording.Play(leader, WithByte(kCampaign, ""));
    seeds.push_back(recording.input());
    recording.Play(3, WithByte(kPropose, ""));
    recording.Play(3 - leader, WithByte(kRead, ""));
    recording.Play(leader, WithByte(kTicks, "\1"));
    seeds.push_back(recording.input());
    recording.Play(leader, WithByte(kDisk, ""));
    recording.Play(leader, WithByte(kReplace, ""));
    seeds.push_back(recording.input());
  }
  raftpb::SnapshotChunk chunk;
  chunk.mutable_hello()->set_from(2);
  chunk.set_term(2);
  raft::EncodeSnapshotMeta({.last = {raft::Term(2), raft::Index(7)}, .membership = raft::Voters({1, 2})},
                           chunk.mutable_meta());
  const raft::Message transfer = {
      .from = MemberId(2), .to = MemberId(1), .term = raft::Term(2), .body = raft::TimeoutNow{}};
  seeds.push_back(JoinRecords({seeds.back(), WithByte(kSnapshot, chunk.SerializeAsString()), WithByte(kDisk, ""),
                               WithByte(kMessage, Encode(transfer))}));
  return seeds;
}

}  // namespace raft_target

Target RaftMessageTarget() {
  return {"raft_message", &raft_target::Seeds, &raft_target::Run, &raft_target::MutateRecord};
}

}  // namespace keel::fuzz
