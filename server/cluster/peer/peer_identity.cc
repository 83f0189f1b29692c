#include "server/cluster/peer/peer_identity.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_format.h"
#include "raft/mutant.h"

namespace keel::server {
namespace {

using raftpb::PeerAck;

PeerIdentity::Verdict Refuse(PeerAck::Refusal refusal, std::string reason) {
  return {.refusal = refusal, .reason = std::move(reason), .newcomer = std::nullopt, .moved_to = {}};
}

constexpr char kRejoin[] = "use `keelctl member replace` and start the new member with an empty data directory";

}  // namespace

std::string HexId(uint64_t id) { return absl::StrFormat("%x", id); }

absl::Status CheckCluster(uint64_t theirs, uint64_t ours) {
  if (theirs == ours) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrFormat("cluster ID mismatch: caller is of cluster %x, this member of %x", theirs, ours));
}

absl::Status CheckFounding(uint64_t theirs, uint64_t ours) {
  if (theirs == ours || theirs == 0 || ours == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrFormat("founding mismatch: the caller belongs to founding %016x, this member to %016x", theirs, ours));
}

std::vector<Url> UsableUrls(const std::vector<std::string>& texts) {
  std::vector<Url> urls;
  for (const std::string& text : texts) {
    auto url = ParseUrl(text);
    if (url.ok()) urls.push_back(*std::move(url));
  }
  return urls;
}

PeerBook BookOf(const storage::StateStore& store) {
  return {.applied = store.applied().index,
          .membership_index = store.membership().index,
          .members = store.members(),
          .removed = store.removed_members(),
          .beginning = store.beginning()};
}

absl::Status PeerIdentity::Verdict::status() const {
  return accepted() ? absl::OkStatus() : absl::FailedPreconditionError(reason);
}

void PeerIdentity::Admit(uint64_t id) {
  absl::MutexLock lock(&mu_);
  beginning_ = id;
  is_admitted_.store(true, std::memory_order_release);
}

uint64_t PeerIdentity::founding_id() const {
  absl::ReaderMutexLock lock(&mu_);
  return beginning_;
}

absl::Status PeerIdentity::CheckCall(uint64_t cluster_id, uint64_t founding_id) const {
  if (absl::Status same = CheckCluster(cluster_id, self_.cluster_id); !same.ok()) return same;
  if (!is_admitted()) return absl::UnavailableError("the member is new and takes no part in the cluster yet");
  const absl::Status same = CheckFounding(founding_id, this->founding_id());
  return same.ok() ? same : absl::UnavailableError(same.message());
}

void PeerIdentity::SetJoining() {
  absl::MutexLock lock(&mu_);
  joining_ = true;
}

void PeerIdentity::SetBook(PeerBook book) {
  absl::MutexLock lock(&mu_);
  joining_ = false;
  membership_index_ = book.membership_index;
  if (beginning_ == 0) beginning_ = book.beginning;
  known_.clear();
  for (const storage::MemberRecord& member : book.members) {
    known_[raft::MemberId(member.id)] = member.directory;
    if (member.id == self_.id.value()) peer_urls_ = member.peer_urls;
  }
  removed_.clear();
  for (const uint64_t id : book.removed) removed_.insert(raft::MemberId(id));
  std::erase_if(expected_, [&book](const auto& expected) { return expected.second <= book.applied; });
  std::erase_if(seen_,
                [this](const auto& seen) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) { return removed_.contains(seen.first); });
  epoch_.fetch_add(1, std::memory_order_release);
}

void PeerIdentity::Expect(raft::MemberId id, uint64_t index) {
  absl::MutexLock lock(&mu_);
  if (id == self_.id || removed_.contains(id)) return;
  uint64_t& by = expected_[id];
  by = std::max(by, index);
}

bool PeerIdentity::Knows(raft::MemberId id) const {
  absl::ReaderMutexLock lock(&mu_);
  return id != self_.id && !removed_.contains(id) && (known_.contains(id) || expected_.contains(id));
}

bool PeerIdentity::IsRemoved(raft::MemberId id) const {
  absl::ReaderMutexLock lock(&mu_);
  return removed_.contains(id);
}

void PeerIdentity::SetMoved(std::vector<std::string> urls) {
  absl::MutexLock lock(&mu_);
  moved_to_ = std::move(urls);
}

std::vector<std::string> PeerIdentity::moved_to() const {
  absl::ReaderMutexLock lock(&mu_);
  return moved_to_;
}

raftpb::PeerHello PeerIdentity::HelloTo(raft::MemberId peer) const {
  raftpb::PeerHello hello;
  hello.set_cluster_id(self_.cluster_id);
  hello.set_from(self_.id.value());
  hello.set_to(peer.value());
  hello.set_format(kPeerFormat);
  hello.set_directory_id(self_.directory.id);
  hello.set_starts(self_.directory.starts);
  hello.set_process(self_.process);
  hello.mutable_earlier_processes()->insert(self_.earlier_processes.begin(), self_.earlier_processes.end());
  hello.set_ancestry(self_.ancestry->Get().SerializeAsString());
  hello.mutable_recovered()->set_term(self_.recovered.term.value());
  // A loss that the member knows of is no reason to refuse it. Peers of every version accept the highest index.
  hello.mutable_recovered()->set_index(self_.abstains ? raft::kIndexMax : self_.recovered.index.value());
  absl::ReaderMutexLock lock(&mu_);
  hello.set_beginning(beginning_);
  if (!moved_to_.empty()) {
    if (KEEL_MUTANT(kMovedHelloOmitsBeginning)) hello.clear_beginning();
    for (const std::string& url : moved_to_) hello.add_peer_urls(url);
    hello.set_moved(true);
    hello.set_membership_index(std::max(membership_index_, self_.recovered.index.value()) + 1);
    return hello;
  }
  // A member that was moved may have been started with the flags of before, or none.
  for (const std::string& url : peer_urls_.empty() ? self_.peer_urls : peer_urls_) hello.add_peer_urls(url);
  hello.set_membership_index(membership_index_);
  return hello;
}

PeerIdentity::Verdict PeerIdentity::Judge(const raftpb::PeerHello& hello) const {
  absl::ReaderMutexLock lock(&mu_);
  return JudgeLocked(hello);
}

PeerIdentity::Verdict PeerIdentity::Greet(const raftpb::PeerHello& hello) {
  absl::MutexLock lock(&mu_);
  Verdict verdict = JudgeLocked(hello);
  if (!verdict.accepted()) return verdict;
  const raft::MemberId from(hello.from());
  if (verdict.newcomer.has_value()) {
    uint64_t& by = expected_[from];
    by = std::max(by, verdict.newcomer_index);
  }
  Seen& seen = seen_[from];
  seen.directory = {.id = hello.directory_id(), .starts = hello.starts()};
  seen.process = hello.process();
  return verdict;
}

PeerIdentity::Verdict PeerIdentity::JudgeLocked(const raftpb::PeerHello& hello) const {
  if (hello.format() != kPeerFormat) {
    return Refuse(PeerAck::OTHER_FORMAT,
                  absl::StrFormat("peer protocol format mismatch: caller speaks %d, this member %d", hello.format(),
                                  kPeerFormat));
  }
  if (const absl::Status same = CheckCluster(hello.cluster_id(), self_.cluster_id); !same.ok()) {
    return Refuse(PeerAck::OTHER_CLUSTER, std::string(same.message()));
  }
  if (hello.to() != self_.id.value()) {
    return Refuse(PeerAck::OTHER_MEMBER,
                  absl::StrFormat("member ID mismatch: caller dialled member %x, this is member %x", hello.to(),
                                  self_.id.value()));
  }
  const raft::MemberId from(hello.from());
  if (!is_admitted()) {
    return Refuse(PeerAck::STRANGER,
                  absl::StrFormat("member %x is new and takes no part in the cluster yet", self_.id.value()));
  }
  const bool was_forced_out = hello.beginning() == self_.former_beginning && removed_.contains(from);
  if (!was_forced_out && !CheckFounding(hello.beginning(), beginning_).ok()) {
    return Refuse(
        has_leader() ? PeerAck::OTHER_HISTORY : PeerAck::STRANGER,
        absl::StrFormat("member %x belongs to founding %016x and member %x to founding %016x: these are two clusters "
                        "with one cluster ID, and each may hold writes that the other lacks. Keep the data of both "
                        "until you have chosen one, then use `keelctl member replace` on the members of the other, or "
                        "restore all members from the same backup (docs/operations.md, \"Founding\")",
                        hello.from(), hello.beginning(), self_.id.value(), beginning_));
  }
  // Either side may be the one to keep, so this refusal ends no caller, not even one whom this side has removed.
  joining::Ancestry theirs;
  if (!theirs.ParseFromString(hello.ancestry())) theirs.Clear();
  const bool is_later = self_.check_later_side && hello.membership_index() > membership_index_;
  if ((is_later && !self_.check_later_side(theirs).ok()) || MayHaveForked(self_.ancestry->Get(), theirs)) {
    return Refuse(PeerAck::STRANGER,
                  absl::StrFormat("the logs of members %x and %x have forked, or are too far apart to tell; run "
                                  "`keelctl doctor`",
                                  hello.from(), self_.id.value()));
  }
  if (removed_.contains(from)) {
    return Refuse(PeerAck::REMOVED, absl::StrFormat("member %x has been permanently removed from cluster %x",
                                                    hello.from(), self_.cluster_id));
  }
  if (from != self_.id && (known_.contains(from) || expected_.contains(from))) {
    std::string why = WhyForgetful(hello);
    if (!why.empty()) return Refuse(PeerAck::FORGETFUL, std::move(why));
    Verdict verdict;
    if (hello.moved()) {
      if (std::optional<PeerAddress> now = AddressIn(hello); now.has_value()) verdict.moved_to = std::move(now->urls);
      return verdict;
    }
    if (hello.membership_index() > membership_index_) verdict.newcomer = AddressIn(hello);
    verdict.newcomer_index = hello.membership_index();
    return verdict;
  }
  // Somebody who knows of changes that have not come here yet may be one of them; it is even the one to bring them, if
  // it leads by now (Thesis §4.1: a member takes entries from a leader that its own configuration does not have).
  if (from != self_.id && (joining_ || hello.membership_index() > membership_index_)) {
    if (std::optional<PeerAddress> newcomer = AddressIn(hello); newcomer.has_value()) {
      Verdict verdict;
      verdict.newcomer = std::move(newcomer);
      verdict.newcomer_index = hello.membership_index();
      return verdict;
    }
  }
  return Refuse(PeerAck::STRANGER, absl::StrFormat("member %x is not a peer that member %x of cluster %x knows",
                                                   hello.from(), self_.id.value(), self_.cluster_id));
}

std::optional<PeerAddress> PeerIdentity::AddressIn(const raftpb::PeerHello& hello) {
  std::vector<Url> urls = UsableUrls({hello.peer_urls().begin(), hello.peer_urls().end()});
  if (urls.empty()) return std::nullopt;
  return PeerAddress{.id = raft::MemberId(hello.from()), .urls = std::move(urls)};
}

std::string PeerIdentity::WhyForgetful(const raftpb::PeerHello& hello) const {
  if (hello.directory_id() == 0) return "";
  const raft::MemberId from(hello.from());
  const auto known = known_.find(from);
  const storage::DirectoryRecord recorded = known == known_.end() ? storage::DirectoryRecord() : known->second;
  const auto found = seen_.find(from);
  const Seen seen = found == seen_.end() ? Seen() : found->second;

  for (const storage::DirectoryRecord& before : {recorded, seen.directory}) {
    if (before.id == 0) continue;
    if (before.id != hello.directory_id()) {
      return absl::StrFormat(
          "member %x comes with data directory %016x but has kept its promises in %016x, which is lost: %s",
          from.value(), hello.directory_id(), before.id, kRejoin);
    }
    if (hello.starts() < before.starts) {
      return absl::StrFormat(
          "the data directory of member %x is older than what it has promised (start %d, was seen at start %d): %s",
          from.value(), hello.starts(), before.starts, kRejoin);
    }
  }
  if (seen.process == 0 || seen.process == hello.process()) return "";
  const raft::EntryId recovered{raft::Term(hello.recovered().term()), raft::Index(hello.recovered().index())};
  // A copy reaches any count by starts that nobody sees, but another process has then made the start that was seen.
  const auto earlier = hello.earlier_processes().find(seen.directory.starts);
  if (hello.starts() == seen.directory.starts ||
      (earlier != hello.earlier_processes().end() && earlier->second != seen.process)) {
    return absl::StrFormat("the data directory of member %x is an older copy: start %d of it has been seen before: %s",
                           from.value(), seen.directory.starts, kRejoin);
  }
  // In a later term the log may have been cut by a new leader; in the same one never.
  if (recovered.term < seen.term || (recovered.term == seen.acked.term && recovered.index < seen.acked.index)) {
    return absl::StrFormat(
        "the data directory of member %x is older than what it has promised (term %d, entry %d; was seen in term %d, "
        "entry %d): %s",
        from.value(), recovered.term.value(), recovered.index.value(), seen.term.value(), seen.acked.index.value(),
        kRejoin);
  }
  return "";
}

std::vector<PeerStart> PeerIdentity::SeenStarts() const {
  absl::ReaderMutexLock lock(&mu_);
  std::vector<PeerStart> starts;
  for (const auto& [id, seen] : seen_) starts.push_back({id.value(), seen.directory, seen.process});
  return starts;
}

void PeerIdentity::RecallStarts(const std::vector<PeerStart>& starts) {
  absl::MutexLock lock(&mu_);
  for (const PeerStart& start : starts) {
    seen_[raft::MemberId(start.member_id)] = {.directory = start.directory, .process = start.process};
  }
}

absl::Status PeerIdentity::NoteLeader(const raftpb::PeerHello& hello, const raft::Message& message) const {
  if (!std::holds_alternative<raft::AppendRequest>(message.body) &&
      !std::holds_alternative<raft::Heartbeat>(message.body)) {
    return absl::OkStatus();
  }
  return self_.ancestry->NoteLeader(message.term, hello.process(), hello.ancestry());
}

void PeerIdentity::NotePromise(uint64_t process, const raft::Message& message) {
  // Only words that wait for the disk count (raft/ready.h): answers to appends, votes and requests for them.
  bool durable = false;
  raft::Index acked;
  if (const auto* append = std::get_if<raft::AppendResponse>(&message.body)) {
    durable = true;
    if (!append->rejected) acked = append->index;
  } else if (const auto* vote = std::get_if<raft::VoteResponse>(&message.body)) {
    durable = !vote->pre_vote;
  } else if (const auto* request = std::get_if<raft::VoteRequest>(&message.body)) {
    durable = !request->pre_vote;
  }
  if (!durable) return;
  absl::MutexLock lock(&mu_);
  auto found = seen_.find(message.from);
  if (found == seen_.end() || found->second.process != process) return;
  Seen& seen = found->second;
  if (message.term < seen.term) return;
  if (message.term > seen.acked.term) seen.acked = {message.term, raft::Index(0)};
  seen.term = message.term;
  seen.acked.index = std::max(seen.acked.index, acked);
}

}  // namespace keel::server
