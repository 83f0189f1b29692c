// Simulates the peer streams. Each begins with a handshake (hello), which the receiver's server::PeerIdentity
// validates.

#include <algorithm>
#include <utility>

#include "tests/proof/sim/full/replica_parts.h"

namespace keel::sim {

void Replica::OpenIdentity(const raft::InitialState& log, Parts* parts) {
  parts->identity =
      std::make_unique<server::PeerIdentity>(server::PeerSelf{.cluster_id = kClusterId,
                                                              .id = id(),
                                                              .directory = directory_,
                                                              .process = life_,
                                                              .recovered = {log.hard_state.term, log.last},
                                                              .peer_urls = PeerUrlsOf(node_),
                                                              .beginning = founding_id_,
                                                              .is_admitted = founding_id_ != 0,
                                                              .abstains = log.hard_state.abstains});
  server::PeerIdentity& identity = *parts->identity;
  identity.RecallStarts(seen_starts_);
  if (options_.members_move && random_.Chance(0.5)) identity.SetMoved(PeerUrlsOf(node_));
  if (!parts->store->bootstrapped()) {
    identity.SetJoining();
    for (const uint64_t peer : host_.listed_peers()) identity.Expect(raft::MemberId(peer), 0);
  }
  const auto expect = [&identity](raft::Index index, const std::vector<storage::MemberRecord>& members) {
    for (const storage::MemberRecord& member : members) identity.Expect(raft::MemberId(member.id), index.value());
  };
  parts->applier->SetMemberEvents({.appended = expect, .applied = [this] { OnMembersApplied(); }});
  parts->applier->SetLeadershipListener(
      [&identity](raft::Role, raft::Term, raft::MemberId leader) { identity.SetHasLeader(leader != raft::kNobody); });
  for (const raft::MembershipRecord& record : log.memberships) {
    const auto context = Wire::Parsed<command::MembershipContext>(std::string(record.context.view()));
    for (const auto& member : context.members()) identity.Expect(raft::MemberId(member.id()), record.index.value());
  }
}

void Replica::OnMembersApplied() {
  if (!is_up() || !store().bootstrapped()) return;
  parts_->identity->SetBook(server::BookOf(store()));
  oracle().OnMembership(store().membership());
  if (parts_->identity->IsRemoved(id())) After(3 * options_.sim.tick, [this] { Retire("it has applied its removal"); });
}

// Periodically sends a hello to every peer, because a real member keeps even its idle streams open.
void Replica::TendStreams() {
  After(random_.Between(200 * kMillisecond, 2 * kSecond), [this] { TendStreams(); });
  seen_starts_ = parts_->identity->SeenStarts();
  for (int peer = 1; peer <= options_.nodes(); ++peer) {
    if (const std::optional<uint64_t> stream = StreamTo(peer)) host_.send(peer, Wire::Pack(Frame::kHello, *stream, {}));
  }
}

std::optional<uint64_t> Replica::StreamTo(int node) {
  const raft::MemberId peer(static_cast<uint64_t>(node));
  if (!parts_->identity->is_admitted() || !parts_->identity->Knows(peer)) return std::nullopt;
  // A rolled-back member has recovered all that it forgot once it has durably applied an entry of a later term.
  if (is_forgetful() && store().durable_applied().term > forgotten_term_.value()) {
    forgotten_term_ = raft::Term(0);
    parts_->streams_out.clear();
  }
  const auto [stream, is_new] = parts_->streams_out.try_emplace(node, streams_.size());
  if (is_new) streams_.push_back({parts_->identity->HelloTo(peer), founding_id_, forgotten_term_});
  return stream->second;
}

bool Replica::Accepts(int from, uint64_t number) {
  server::PeerIdentity& identity = *parts_->identity;
  const auto known = parts_->streams_in.find(number);
  const bool is_open = known != parts_->streams_in.end();
  if (is_open && known->second == identity.epoch()) return true;
  const PeerStream& stream = streams_[number];
  const server::PeerIdentity::Verdict verdict = is_open ? identity.Judge(stream.hello) : identity.Greet(stream.hello);
  if (!verdict.accepted()) {
    parts_->streams_in.erase(number);
    host_.send(from, Wire::Pack(Frame::kRefusal, number, static_cast<char>(verdict.refusal) + verdict.reason));
    return false;
  }
  foundings_.OnAccepted(node_, founding_id_, from, stream.founding_id);
  parts_->streams_in[number] = identity.epoch();
  return true;
}

void Replica::OnStreamRefused(int by, uint64_t number, raftpb::PeerAck::Refusal refusal, const std::string& reason) {
  const auto stream = parts_->streams_out.find(by);
  if (stream == parts_->streams_out.end() || stream->second != number) return;
  parts_->streams_out.erase(stream);
  world_.Trace(node_, " is refused by ", by, ": ", reason);
  if (refusal == raftpb::PeerAck::REMOVED) Retire(reason);
  if (refusal == raftpb::PeerAck::FORGETFUL) GiveUp(reason);
  if (refusal == raftpb::PeerAck::OTHER_HISTORY && !parts_->identity->has_leader()) Exit();
}

}  // namespace keel::sim
