#include "tests/proof/sim/link_codec.h"

#include <utility>

#include "proto/raft.pb.h"
#include "raft/wire.h"

namespace keel::sim {
namespace {

// Returns whether `message` is of a kind that repeats often enough to be worth caching.
bool IsSentEveryTick(const raft::Message& message) {
  const auto* feed = std::get_if<raft::Feed>(&message.body);
  return std::holds_alternative<raft::Heartbeat>(message.body) ||
         std::holds_alternative<raft::HeartbeatResponse>(message.body) ||
         std::holds_alternative<raft::FeedRequest>(message.body) || (feed != nullptr && feed->entries.empty());
}

}  // namespace

const std::string& LinkCodec::Encode(const raft::Message& message) {
  if (encoded_.message == message) return encoded_.bytes;
  raftpb::Message pb;
  raft::EncodeMessage(message, &pb);
  pb.SerializeToString(&encoded_.bytes);
  encoded_.message.reset();
  if (IsSentEveryTick(message)) encoded_.message = message;
  return encoded_.bytes;
}

absl::StatusOr<raft::Message> LinkCodec::Decode(const std::string& bytes) {
  if (decoded_.message.has_value() && decoded_.bytes == bytes) return *decoded_.message;
  raftpb::Message pb;
  if (!pb.ParseFromString(bytes)) return absl::InvalidArgumentError("the bytes are no protobuf message");
  absl::StatusOr<raft::Message> message = raft::DecodeMessage(std::move(pb));
  if (message.ok() && IsSentEveryTick(*message)) {
    decoded_.message = *message;
    decoded_.bytes = bytes;
  }
  return message;
}

}  // namespace keel::sim
