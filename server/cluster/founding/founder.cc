#include "server/cluster/founding/founder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_format.h"
#include "raft/mutant.h"

namespace keel::server {
namespace {

using founding::Request;
using founding::Response;

constexpr uint64_t kOriginBits = 0xffffffff;

std::pair<uint64_t, uint64_t> Rank(const founding::Ballot& ballot) { return {ballot.round(), ballot.directory_id()}; }

bool IsMember(const Response& response) {
  return response.standing() == Response::ADMITTED || response.standing() == Response::RELEASED;
}

}  // namespace

std::optional<uint64_t> DirectoryOf(const founding::Charter& charter, uint64_t member_id) {
  for (const founding::Charter::Seat& seat : charter.seats()) {
    if (seat.member_id() == member_id) return seat.directory_id();
  }
  return std::nullopt;
}

void AddSeat(uint64_t member_id, uint64_t directory_id, founding::Charter* charter) {
  founding::Charter::Seat* const seat = charter->add_seats();
  seat->set_member_id(member_id);
  seat->set_directory_id(directory_id);
}

uint64_t DrawFoundingId(uint64_t origin, Random* random) {
  if (KEEL_MUTANT(kFoundingsShareIdentity)) return origin ^ ~kOriginBits;
  uint64_t id = 0;
  while (id == 0 || id == origin) id = (random->Next() & ~kOriginBits) | (origin & kOriginBits);
  return id;
}

bool HaveSameOrigin(uint64_t a, uint64_t b) { return ((a ^ b) & kOriginBits) == 0; }

std::string LostDirectoryText(uint64_t member_id, uint64_t cluster_id) {
  return absl::StrFormat(
      "member %x has already been bootstrapped: it has been started before with another data directory in cluster %x, "
      "and its votes and acknowledgements are lost with that directory; mount it, or run `keelctl member replace`, "
      "then start the new member with an empty data directory and --initial-cluster-state=existing",
      member_id, cluster_id);
}

Founder::Founder(FounderOptions options, founding::Record record)
    : options_(std::move(options)), random_(options_.seed), record_(std::move(record)) {}

Founder::Round Founder::Begin(absl::Time now) {
  began_ = now;
  Request& request = round_.request;
  request.set_cluster_id(options_.cluster_id);
  request.set_member_id(options_.member_id);
  request.set_directory_id(options_.directory_id);
  request.set_origin(record_.origin());
  // Answers its own request as an acceptor. The saved promise keeps this member from reusing a ballot.
  Answer(request, now);
  return round_;
}

Response Founder::Answer(const Request& request, absl::Time now) {
  const bool is_proposal = request.kind() == Request::PREPARE || request.kind() == Request::ACCEPT;
  const bool has_same_origin = record_.origin() == 0 || record_.origin() == request.origin();
  if (is_proposal && has_same_origin && MayFound() && Rank(request.ballot()) >= Rank(record_.promised())) {
    *record_.mutable_promised() = request.ballot();
    if (request.kind() == Request::ACCEPT) {
      *record_.mutable_accepted() = request.ballot();
      *record_.mutable_charter() = request.charter();
    }
    surveys_ = 0;
    BackOff(now);
  }
  return Standing();
}

Response Founder::Standing() const {
  Response response;
  response.set_member_id(options_.member_id);
  if (!MayFound()) return response;
  response.set_standing(Response::EMPTY);
  response.set_directory_id(options_.directory_id);
  response.set_origin(record_.origin());
  response.set_revision(options_.revision);
  response.set_applied_index(options_.applied_index);
  response.set_waits_for_all(options_.waits_for_all);
  *response.mutable_promised() = record_.promised();
  *response.mutable_accepted() = record_.accepted();
  *response.mutable_charter() = record_.charter();
  return response;
}

void Founder::End(const std::vector<Response>& responses, absl::Time now) {
  const Request::Kind kind = round_.request.kind();
  Plan(Request::SURVEY, {});
  ++surveys_;
  Responses heard;
  for (const Response& response : responses) heard[response.member_id()] = response;
  heard.erase(options_.member_id);
  if (HeedMembers(heard) || kind == Request::ENROL) return;
  if (kind == Request::SURVEY && (Enrol(heard) || HeedReleased(heard))) return;
  if (leftover_ != 0) {
    majority_since_ = absl::InfiniteFuture();
    waits_for_ = absl::StrFormat(
        "member %x runs with its data from before the restore, and may hold later writes; stop "
        "it to go on with the restore, or run `keelctl doctor` to keep its data",
        leftover_);
    if (!heard.contains(leftover_)) waits_for_ = kMayBeRestarting;
    return;
  }
  if (!MayFound() || options_.listed.empty()) {
    waits_for_ = "the cluster has to record this member's data directory, which needs a majority of the other members";
    return;
  }
  if (HeedLaterState(heard)) return;

  heard[options_.member_id] = Standing();
  std::erase_if(heard, [this](const auto& entry) { return !IsFellow(entry.second); });
  if (kind == Request::SURVEY) return EndSurvey(heard, now);
  const bool is_outbid = std::ranges::any_of(heard, [&](const auto& entry) {
    return Rank(kind == Request::PREPARE ? entry.second.promised() : entry.second.accepted()) !=
           Rank(round_.request.ballot());
  });
  if (is_outbid || heard.size() < Quorum(heard)) return BackOff(now);
  if (kind == Request::PREPARE) return EndPrepare(heard);

  // Paxos has chosen the charter. It may be an earlier proposer's charter, so it need not list this directory.
  const std::optional<uint64_t> directory = DirectoryOf(round_.request.charter(), options_.member_id);
  if (directory == options_.directory_id) return Admit(round_.request.charter(), Admission::kFounded);
  if (directory.has_value()) return RefuseDirectory();
  waits_for_ = "the cluster was founded without this member, and its founders have to start it";
  backoff_until_ = now + 10 * options_.backoff;
}

bool Founder::IsFellow(const Response& response) const {
  return response.standing() == Response::EMPTY && options_.listed.contains(response.member_id()) &&
         (response.origin() == 0 || response.origin() == record_.origin());
}

bool Founder::CanBelongTo(uint64_t founding_id) const {
  return founding_id == 0 || record_.origin() == 0 || HaveSameOrigin(founding_id, record_.origin());
}

size_t Founder::Quorum(const Responses& fellows) const {
  const bool needs_all = std::ranges::any_of(fellows, [](const auto& entry) { return entry.second.waits_for_all(); });
  return needs_all && !KEEL_MUTANT(kFoundsWithoutAll) ? options_.listed.size() : options_.listed.size() / 2 + 1;
}

bool Founder::HeedMembers(const Responses& responses) {
  if (responses.contains(leftover_) || began_ > leftover_seen_ + kTimeoutsForRestart * options_.backoff) leftover_ = 0;
  for (const auto& [id, response] : responses) {
    if (response.standing() != Response::ADMITTED || !CanBelongTo(response.charter().id())) continue;
    if (DirectoryOf(response.charter(), options_.member_id) != options_.directory_id) continue;
    const bool is_founder = record_.has_accepted() && record_.charter().id() == response.charter().id() &&
                            DirectoryOf(record_.charter(), options_.member_id) == options_.directory_id;
    Admit(is_founder ? record_.charter() : response.charter(), is_founder ? Admission::kFounded : Admission::kRecorded);
    return true;
  }
  for (const auto& [id, response] : responses) {
    members_seen_.erase(id);
    if (!IsMember(response)) continue;
    const bool is_foreign = !CanBelongTo(response.charter().id());
    // A member of the former cluster may hold later writes, so it holds the restore up for as long as it runs.
    if (is_foreign && options_.is_restored && !response.has_leader()) {
      leftover_ = id;
      leftover_seen_ = began_;
      continue;
    }
    if (response.standing() == Response::ADMITTED) members_seen_.insert(id);
    const uint64_t directory = DirectoryOf(response.charter(), options_.member_id).value_or(0);
    if (response.caller_is_removed() && !is_foreign) {
      refusal_ = {.is_removed = true, .reason = "the member has been removed"};
    } else if (directory != 0 && directory != options_.directory_id) {
      RefuseDirectory();
    } else if (is_foreign) {
      refusal_ = {.reason = absl::StrFormat(
                      "the data of member %x began with another state than that of member %x: restore all members from "
                      "the same backup with the same flags, or start this one with an empty data directory and "
                      "--initial-cluster-state=existing. Keep this directory until you know that the others have its "
                      "writes, which reach revision %d",
                      options_.member_id, id, options_.revision)};
    }
  }
  return refusal_.has_value();
}

// A majority that is empty, or has an older backup, would otherwise found the cluster without that member's writes.
// The index counts first, because a restore may bump the revision, and a change of users does not raise it.
bool Founder::HeedLaterState(const Responses& responses) {
  for (const auto& [id, response] : responses) {
    if (std::pair(response.applied_index(), response.revision()) <=
            std::pair(options_.applied_index, options_.revision) ||
        IsFellow(response))
      continue;
    majority_since_ = absl::InfiniteFuture();
    waits_for_ = absl::StrFormat(
        "member %x has been restored to entry %d (revision %d), but this one is at entry %d (revision %d); restore all "
        "members from the same backup with the same flags, or stop that member to go on without its writes",
        id, response.applied_index(), response.revision(), options_.applied_index, options_.revision);
    return true;
  }
  return false;
}

bool Founder::Enrol(const Responses& responses) {
  if (options_.has_entries) return false;
  std::vector<uint64_t> sponsors;
  for (const auto& [id, response] : responses) {
    if (response.has_leader() && DirectoryOf(response.charter(), options_.member_id) == 0) sponsors.push_back(id);
  }
  if (sponsors.empty()) return false;
  const auto& sponsor = *responses.find(sponsors[random_.Below(sponsors.size())]);
  Plan(Request::ENROL, {sponsor});
  round_.request.clear_charter();
  round_.request.mutable_charter()->set_id(sponsor.second.charter().id());
  waits_for_ = "the cluster has not yet committed the record of this member's data directory";
  return true;
}

// Handles peers of an older release, which lack this protocol and identify the cluster by the hash of its initial
// state. This member adopts that hash as the id too, unless Paxos may already have chosen a random id.
bool Founder::HeedReleased(const Responses& responses) {
  founding::Charter charter;
  charter.set_id(record_.origin());
  bool has_released = false;
  bool has_run = false;
  for (const auto& [id, response] : responses) {
    if (!IsMember(response)) continue;
    has_released = has_released || response.standing() == Response::RELEASED;
    has_run = has_run || !response.charter().seats().empty();
    if (response.charter().id() != 0) charter.set_id(response.charter().id());
  }
  if (!has_released) return false;
  if (record_.origin() != 0) {
    if (charter.id() != record_.origin() || (record_.has_accepted() && !has_run)) return false;
    if (options_.waits_for_all && !has_run && responses.size() + 1 < options_.listed.size()) return false;
  }
  Admit(charter, Admission::kBesideReleased);
  return true;
}

void Founder::EndSurvey(const Responses& fellows, absl::Time now) {
  if (fellows.size() < Quorum(fellows)) {
    majority_since_ = absl::InfiniteFuture();
    waits_for_ =
        absl::StrFormat("%d of the %d initial members are new and have the same initial state; a founding needs %d",
                        fellows.size(), options_.listed.size(), Quorum(fellows));
    return;
  }
  majority_since_ = std::min(majority_since_, began_);
  if (now < backoff_until_) return;
  waits_for_ = "the initial members have not yet agreed on the founding";
  if (fellows.size() < options_.listed.size() && now - majority_since_ < options_.grace) return;
  uint64_t round = 0;
  for (const auto& [id, fellow] : fellows) round = std::max(round, fellow.promised().round());
  Plan(Request::PREPARE, fellows);
  round_.request.mutable_ballot()->set_round(round + 1);
  round_.request.mutable_ballot()->set_directory_id(options_.directory_id);
}

void Founder::EndPrepare(const Responses& fellows) {
  Plan(Request::ACCEPT, fellows);
  const auto newest = std::ranges::max_element(fellows, {}, [](const auto& f) { return Rank(f.second.accepted()); });
  founding::Charter& charter = *round_.request.mutable_charter();
  if (newest->second.accepted().round() != 0) {
    charter = newest->second.charter();
    return;
  }
  charter.Clear();
  charter.set_id(DrawFoundingId(record_.origin(), &random_));
  for (const auto& [id, fellow] : fellows) AddSeat(id, fellow.directory_id(), &charter);
}

void Founder::Plan(Request::Kind kind, const Responses& to) {
  round_.request.set_kind(kind);
  round_.to.clear();
  for (const auto& [id, response] : to) round_.to.insert(id);
}

void Founder::BackOff(absl::Time now) { backoff_until_ = now + options_.backoff * random_.Between(25, 100) / 100; }

absl::Duration Founder::pause() const {
  if (round_.request.kind() != Request::SURVEY) return absl::ZeroDuration();
  return std::min(surveys_ * absl::Milliseconds(5), absl::Milliseconds(200));
}

void Founder::Admit(const founding::Charter& charter, Admission admission) {
  *record_.mutable_charter() = charter;
  if (charter.id() == 0) record_.mutable_charter()->set_id(record_.origin());
  record_.set_admitted(true);
  admission_ = admission;
}

void Founder::RefuseDirectory() { refusal_ = {.reason = LostDirectoryText(options_.member_id, options_.cluster_id)}; }

}  // namespace keel::server
