#include "server/cluster/joining/applicant.h"

#include <algorithm>
#include <map>
#include <utility>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "server/cluster/healing/restore_advice.h"
#include "server/cluster/joining/layout.h"

namespace keel::server {
namespace {

// Processes with lower names join first, so that they get the votes. One that is stuck delays the rest this long.
constexpr absl::Duration kYieldToLowerNames = absl::Seconds(3);

bool IsEmptyProcess(const joining::Standing& standing) { return standing.cluster_id() == 0; }

const joining::Standing* LowerApplicant(const Survey& survey, const std::string& name) {
  const joining::Standing* lowest = nullptr;
  for (const joining::Standing& other : survey.answers) {
    if (IsEmptyProcess(other) && NameLess(other.name(), lowest == nullptr ? name : lowest->name())) lowest = &other;
  }
  return lowest;
}

std::string DescribeProcess(const joining::Standing& standing) {
  return absl::StrCat(standing.name(), " (", absl::StrJoin(standing.peer_urls(), ","), ")");
}

}  // namespace

Applicant::Applicant(Options options, joining::Record record)
    : options_(std::move(options)),
      random_(options_.seed),
      record_(std::move(record)),
      members_seen_(options_.former_peers) {
  Abandon();
}

void Applicant::Abandon() {
  attempt_ = random_.Next() | 1;
  founds_ = false;
  next_ = {};
}

Applicant::Round Applicant::Begin(uint32_t size, absl::Time now) {
  size_ = size;
  promised_at_begin_ = record_.promised_attempt();
  current_ = std::exchange(next_, {});
  current_.request.set_name(options_.name);
  for (const std::string& url : options_.peer_urls) current_.request.add_peer_urls(url);
  current_.request.set_attempt(attempt_);
  current_.request.set_voter_only(now < options_.observes_from);
  return current_;
}

joining::Standing Applicant::Answer(const joining::Request& request) {
  const bool is_free = record_.promised_attempt() == 0 && members_seen_.empty() && !founds_ && !record_.has_left() &&
                       !options_.expects_cluster;
  if (request.kind() == joining::Request::PROMISE && is_free && NameLess(request.name(), options_.name)) {
    record_.set_promised_name(request.name());
    record_.set_promised_attempt(request.attempt());
    Abandon();
  }
  joining::Standing standing;
  standing.set_name(options_.name);
  for (const std::string& url : options_.peer_urls) standing.add_peer_urls(url);
  standing.set_declared_size(size_);
  standing.set_attempt(attempt_);
  if (members_seen_.empty()) standing.set_promised_attempt(record_.promised_attempt());
  return standing;
}

void Applicant::End(const Survey& survey, absl::Time now) {
  if (current_.request.kind() == joining::Request::JOIN) {
    waits_for_ = "the leader does not answer";
    if (survey.answers.empty()) return;
    const joining::Standing& leader = survey.answers.front();
    waits_for_ = absl::StrCat("the leader does not admit this member yet: ", leader.refusal());
    if (leader.granted_id() != 0) grant_ = leader;
    return;
  }
  TakeNote(survey);
  if (current_.request.kind() == joining::Request::PROMISE) {
    const auto promises = std::ranges::count(survey.answers, attempt_, &joining::Standing::promised_attempt);
    founds_ = std::cmp_equal(promises, current_.to.size()) &&
              std::ranges::none_of(survey.answers, &joining::Standing::awaits_archive);
    waits_for_ = "not all members have agreed to form the cluster; their logs say why";
    return;
  }
  if (const auto twin = std::ranges::find(survey.answers, options_.name, &joining::Standing::name);
      twin != survey.answers.end()) {
    waits_for_ = absl::StrCat("the name is in use by ", DescribeProcess(*twin), "; give each member its own --name");
    return;
  }
  std::ranges::all_of(survey.answers, IsEmptyProcess) ? PlanForming(survey) : PlanJoin(survey, now);
}

void Applicant::TakeNote(const Survey& survey) {
  for (const joining::Standing& other : survey.answers) {
    if (!IsEmptyProcess(other)) continue;
    members_seen_.erase(other.name());
    if (other.name() == record_.promised_name() && promised_at_begin_ == record_.promised_attempt() &&
        other.attempt() != record_.promised_attempt()) {
      record_.clear_promised_name();
      record_.clear_promised_attempt();
    }
  }
  for (const joining::Standing& other : survey.answers) {
    if (!IsEmptyProcess(other)) members_seen_.insert(other.name());
  }
}

// Returns null, and says why, unless the survey shows exactly one cluster that this process can mean.
const joining::Standing* Applicant::ChooseLeader(const Survey& survey) {
  std::set<uint64_t> clusters;
  std::vector<std::string> members;
  std::map<uint64_t, const joining::Standing*> leaders;  // By founding.
  for (const joining::Standing& other : survey.answers) {
    if (IsEmptyProcess(other)) continue;
    clusters.insert(other.cluster_id());
    members.push_back(absl::StrFormat("%s of cluster %x", DescribeProcess(other), other.cluster_id()));
    if (!other.leads()) continue;
    const joining::Standing*& leader = leaders[other.founding_id()];
    if (leader == nullptr || other.last_term() > leader->last_term()) leader = &other;
  }
  waits_for_ =
      absl::StrCat("the cluster has no leader that this member reaches; `keelctl doctor` says what to do. It reaches ",
                   absl::StrJoin(members, ", "),
                   options_.restores ? "; --restore-from does nothing while a member runs with data" : "");
  if (clusters.size() > 1 || leaders.size() > 1) {
    waits_for_ = absl::StrCat("--join leads to more than one cluster; correct it, or stop the foreign members: ",
                              absl::StrJoin(members, ", "));
    // A cluster that lists a member at this address is the one whose volume was lost here.
    std::erase_if(leaders, [this](const auto& entry) {
      return absl::c_none_of(entry.second->members(), [this](const auto& member) {
        return absl::c_equal(member.peer_urls(), options_.peer_urls);
      });
    });
  }
  return leaders.size() == 1 ? leaders.begin()->second : nullptr;
}

void Applicant::PlanJoin(const Survey& survey, absl::Time now) {
  const joining::Standing* const leader = ChooseLeader(survey);
  if (leader == nullptr) return;
  // A retired host must not take its seat back while its successor reboots.
  const auto is_successor = [this](const joining::Standing::Member& listed) {
    return listed.name() == options_.name &&
           absl::c_find_first_of(listed.peer_urls(), options_.peer_urls) == listed.peer_urls().end();
  };
  if (const auto successor = absl::c_find_if(leader->members(), is_successor);
      record_.may_have_successor() && successor != leader->members().end()) {
    waits_for_ = absl::StrCat("the name has passed to the member at ", absl::StrJoin(successor->peer_urls(), ","),
                              "; stop this one, or run `keelctl member remove` if that one is gone for good");
    return;
  }
  leader_seen_at_ = std::min(leader_seen_at_, now);
  waits_for_ = "the leader admits one member at a time";
  if (LowerApplicant(survey, options_.name) != nullptr && now - leader_seen_at_ < kYieldToLowerNames) return;
  next_.to = {leader->process()};
  next_.request.set_kind(joining::Request::JOIN);
  next_.request.set_founding_id(leader->founding_id());
  next_.request.set_membership_index(leader->membership_index());
}

// REQUIRES: all who answered are empty.
std::string Applicant::WhyNotForm(const Survey& survey) const {
  if (record_.has_left()) {
    std::string holder = options_.name;
    joining::Recovery end = record_.former_data();
    for (const joining::Standing& other : survey.answers) {
      if (std::pair(LogEnd(other.former_data()), other.name()) <= std::pair(LogEnd(end), holder)) continue;
      holder = other.name();
      end = other.former_data();
    }
    const bool has_archive =
        options_.archives || std::ranges::any_of(survey.answers, &joining::Standing::archive_is_in_use);
    return absl::StrCat(
        "this member has left a cluster, and founds no other; start that cluster's members. If they are gone for good, "
        "move the data directories away, and ",
        has_archive
            ? absl::StrCat("restore the archive. Only if `keelctl restore` ends before entry ", end.last_index(), ", ")
            : "",
        "give `keelctl snapshot restore` the newest folder former-* of ", holder, ", or a later backup ",
        kRestoreSection, ". Of the members that answer it has most. That loses any write after entry ",
        end.last_index());
  }
  if (options_.expects_cluster) {
    return "no member with data answers, and --initial-cluster-state=existing forbids a new cluster; mount the "
           "members' volumes, or remove the flag to begin anew";
  }
  if (!members_seen_.empty()) {
    const char* const how = options_.restores ? " without the note that its log names" : " with --form-empty";
    return absl::StrCat("members with data have stopped answering: ", absl::StrJoin(members_seen_, ", "),
                        "; start them, or restart this member", options_.former_peers.empty() ? "" : how,
                        " if they are gone for good");
  }
  if (!survey.silent.empty()) {
    return absl::StrCat("a cluster forms only when every address of --join answers that it is empty: ",
                        absl::StrJoin(survey.silent, "; "));
  }
  std::set<std::string> names = {options_.name};
  for (const joining::Standing& other : survey.answers) {
    if (!names.insert(other.name()).second)
      return absl::StrCat("two members have the name ", other.name(), "; give each its own --name");
    if (other.awaits_archive())
      return DescribeProcess(other) + " is looking for an earlier cluster in its --archive-dir or --restore-from";
    if (other.declared_size() == size_) continue;
    return absl::StrCat(DescribeProcess(other), " has --cluster-size=", other.declared_size(), ", and this member ",
                        size_, "; give all the same");
  }
  if (names.size() < size_) {
    return absl::StrCat("--cluster-size is ", size_, ", but --join leads only to ", absl::StrJoin(names, ", "),
                        "; start the others");
  }
  if (record_.promised_attempt() == 0) return "";
  return absl::StrCat(
      record_.promised_name(),
      " is forming the cluster, and its log says how far it is; if it is gone, start an empty member of that name");
}

void Applicant::PlanForming(const Survey& survey) {
  waits_for_ = WhyNotForm(survey);
  if (const joining::Standing* const lower = LowerApplicant(survey, options_.name); lower != nullptr) {
    if (waits_for_.empty()) waits_for_ = absl::StrCat(DescribeProcess(*lower), " has to form the cluster; see its log");
    return Abandon();
  }
  if (!waits_for_.empty()) return;
  waits_for_ = "the members are agreeing to form the cluster";
  founds_ = survey.answers.empty();
  next_.request.set_kind(joining::Request::PROMISE);
  for (const joining::Standing& other : survey.answers) next_.to.insert(other.process());
}

}  // namespace keel::server
