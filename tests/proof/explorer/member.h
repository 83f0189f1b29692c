#pragma once

// One member with its disk and state machine, as a value that is never changed: an input makes another one. Equal ones
// are kept once and named by a number; so are the messages. Owned by one search.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <variant>
#include <vector>

#include "raft/core.h"
#include "tests/proof/explorer/explorer.h"
#include "tests/proof/scenarios/manual_node.h"
#include "tests/proof/scenarios/oracle.h"

namespace keel::explorer {

using raft::Core;
using raft::CoreStatus;
using raft::Entry;
using raft::EntryId;
using raft::EntryType;
using raft::FollowerStatus;
using raft::HardState;
using raft::Index;
using raft::MemberId;
using raft::Membership;
using raft::Message;
using raft::Role;
using raft::SnapshotMeta;
using raft::StableBatch;
using raft::Term;
using raft::scenario::LogImage;
using raft::scenario::ManualNode;

using Number = uint32_t;

// A message, or a snapshot of this state.
struct Parcel {
  MemberId from;
  MemberId to;
  Term term;
  std::variant<Message, SnapshotMeta> what;
};
// As scripts write it.
std::string Text(const Parcel& parcel);

struct Machine {
  EntryId applied;
  Membership membership;
};

struct Member final : ManualNode::Owner {
  void OnWriteQueued(const StableBatch& batch) override;
  absl::Status Append(const StableBatch& batch) override;
  absl::StatusOr<std::vector<Entry>> Read(Index first, Index last, size_t bytes_max) const override;
  absl::Status TruncatePrefix(Index through) override;
  absl::Status ResetTo(EntryId last) override;
  absl::Status Apply(std::span<const Entry> entries) override;
  absl::Status Install(const SnapshotMeta& meta) override;
  void Send(std::vector<Message> messages) override;
  void SendSnapshot(MemberId follower, Term term) override;

  std::unique_ptr<ManualNode> node;
  std::vector<Parcel> outbox;  // Empty between steps.
  HardState hard_state;  // Durable.
  LogImage durable;
  LogImage written;  // With what is on its way to the disk.
  Machine machine;
  Machine durable_machine;
  // Facts of the core, read once.
  CoreStatus status;
  std::vector<FollowerStatus> followers;
};

enum class Input : uint8_t { kDeliver, kTimeout, kBeat, kSync, kCrash, kPropose, kChange, kSnapshot };

class Members {
 public:
  explicit Members(const World& world);

  struct Step {
    Number member;
    std::vector<Number> sent;  // In the order of sending.
  };

  // As the world begins.
  Number First(MemberId id);
  // What `input` makes of a member; `argument`: the parcel, or which command is proposed. Remembered.
  const Step& Do(Number member, Input input, Number argument = 0);

  const Member& at(Number member) const { return *members_[member]; }
  const Parcel& parcel(Number parcel) const { return parcels_[parcel]; }
  size_t size() const { return members_.size(); }
  size_t executed() const { return executed_; }

 private:
  std::unique_ptr<Member> Copy(const Member& member) const;
  void Start(Member& member, MemberId id) const;
  // Runs the jobs that take no time in this world; `sent` may leave now.
  void Settle(Member* member, std::vector<Number>* sent);
  void PassTime(Member* member, std::vector<Number>* sent);
  Number Keep(std::unique_ptr<Member> member);
  Number Keep(Parcel parcel);

  const World& world_;
  std::vector<std::unique_ptr<Member>> members_;
  std::unordered_map<std::string, Number> numbers_;
  std::vector<Parcel> parcels_;
  std::unordered_map<std::string, Number> parcel_numbers_;
  std::unordered_map<uint64_t, Step> steps_;
  size_t executed_ = 0;
};

}  // namespace keel::explorer
