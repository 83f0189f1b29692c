#include "server/cluster/membership/address_keeper.h"

#include <algorithm>
#include <future>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_join.h"
#include "absl/synchronization/mutex.h"
#include "base/job.h"
#include "base/log.h"
#include "server/cluster/membership/reachability.h"

namespace keel::server {
namespace {

class AddressKeeperImpl final : public AddressKeeper {
 public:
  AddressKeeperImpl(const Options& options, const Clock* clock, const raft::Node* node,
                    const storage::StateStore* store, PeerNetwork* peers, MemberChanger* changer,
                    std::function<void()> settled)
      : options_(options),
        clock_(*clock),
        node_(*node),
        store_(*store),
        peers_(*peers),
        changer_(*changer),
        settled_(std::move(settled)) {
    job_.Start();
  }
  ~AddressKeeperImpl() override { Stop(); }

  void Stop() override { job_.Stop(); }

 private:
  absl::Duration Step() {
    const absl::Time now = clock_.Now();
    const bool has_leader = node_.leader() != raft::kNobody;
    if (!has_leader && now >= report_at_) {
      // Until this member is admitted to the cluster, FoundingService logs why it has no leader.
      if (peers_.is_admitted()) Report();
      report_pause_ = std::min(2 * report_pause_, absl::Minutes(1));
      report_at_ = now + report_pause_;
    }
    if (!is_settled_) is_settled_ = Advance(&move_, now, has_leader);
    return is_settled_ && has_leader ? Job::kUntilWoken : options_.poll;
  }

  // Takes the next step of `move`. Returns true once the address needs no more work.
  bool Advance(AddressMove* move, absl::Time now, bool has_leader) {
    const Contacts contacts = Look();
    const size_t own_vote = store_.membership().IsObserver(options_.member_id) ? 0 : 1;
    const bool can_elect = contacts.reached + own_vote > contacts.voters / 2;
    switch (move->Next(now, {.has_leader = has_leader, .can_elect = can_elect, .published = published_})) {
      case AddressMove::Step::kWait:
        return false;
      case AddressMove::Step::kAnnounce:
        KEEL_LOG_WARN("no leader reaches this member; announcing its peer URLs to the others",
                      {{"peer-urls", absl::StrJoin(options_.urls, ",")}});
        peers_.SetMoved(options_.urls);
        return false;
      case AddressMove::Step::kPublish:
        published_ = Publish();
        return false;
      case AddressMove::Step::kSettled:
        break;
    }
    if (const PeerUrls listed = Listed(); !listed.empty() && listed != options_.urls) {
      KEEL_LOG_INFO(
          "keeping the listed peer URLs, which differ from the flags, because the others reach this member there",
          {{"listed", absl::StrJoin(listed, ",")}, {"flags", absl::StrJoin(options_.urls, ",")}});
    }
    peers_.SetMoved({});
    settled_();
    return true;
  }

  bool Publish() {
    peer::ChangeRequest request;
    request.mutable_update()->set_id(options_.member_id);
    for (const std::string& url : options_.urls) request.mutable_update()->add_peerurls(url);
    MemberChanger::Call call;
    call.client_deadline = call.deadline = clock_.Now() + options_.request_timeout;
    std::promise<absl::Status> promise;
    std::future<absl::Status> answered = promise.get_future();
    changer_.Change(std::move(request), call,
                    [promise = std::move(promise)](const auto& answer) mutable { promise.set_value(answer.status()); });
    while (answered.wait_for(std::chrono::seconds(0)) != std::future_status::ready) {
      if (!job_.Sleep(options_.poll)) return false;
    }
    const absl::Status result = answered.get();
    if (result.ok()) {
      KEEL_LOG_INFO("published the new peer URLs of this member", {{"peer-urls", absl::StrJoin(options_.urls, ",")}});
      return true;
    }
    if (const std::string error(result.message()); std::exchange(last_error_, error) != error) {
      KEEL_LOG_WARN("cannot publish the new peer URLs of this member yet; trying again",
                    {{"peer-urls", absl::StrJoin(options_.urls, ",")}, {"error", error}});
    }
    job_.Sleep(options_.retry);
    return false;
  }

  void Report() const {
    Contacts contacts = Look();
    const PeerUrls listed = peers_.moved_to(raft::MemberId(options_.member_id));
    contacts.address = absl::StrJoin(!listed.empty() ? listed : !Listed().empty() ? Listed() : options_.urls, ",");
    KEEL_LOG_WARN("no leader yet", {{"reason", WhyNoLeader(contacts)},
                                    {"voters", contacts.voters},
                                    {"reached", contacts.reached},
                                    {"callers", contacts.callers}});
  }

  Contacts Look() const {
    Contacts contacts;
    const std::vector<PeerCounters> counters = peers_.counters();
    const storage::StoredMembership membership = store_.membership();
    for (const PeerCounters& peer : counters) {
      contacts.reached += peer.connected && !membership.IsObserver(peer.peer.value()) ? 1 : 0;
      contacts.callers += peer.received_bytes > 0 ? 1 : 0;
    }
    for (const storage::MemberRecord& member : store_.members()) {
      contacts.voters += member.votes() ? 1 : 0;
    }
    // A joining member has no member list yet, so the peers that it has asked count as the voters.
    if (contacts.voters == 0) contacts.voters = counters.size();
    return contacts;
  }

  PeerUrls Listed() const {
    for (const storage::MemberRecord& member : store_.members()) {
      if (member.id == options_.member_id) return member.peer_urls;
    }
    return {};
  }

  const Options options_;
  const Clock& clock_;
  const raft::Node& node_;
  const storage::StateStore& store_;
  PeerNetwork& peers_;
  MemberChanger& changer_;
  const std::function<void()> settled_;
  // Only the job uses these fields.
  AddressMove move_{options_.has_moved, options_.patience};
  absl::Duration report_pause_ = options_.patience;
  absl::Time report_at_ = clock_.Now() + report_pause_;
  bool is_settled_ = options_.urls.empty();
  bool published_ = false;
  std::string last_error_;

  Job job_{"address", [this] { return Step(); }};
};

}  // namespace

std::unique_ptr<AddressKeeper> AddressKeeper::Start(const Options& options, const Clock* clock, const raft::Node* node,
                                                    const storage::StateStore* store, PeerNetwork* peers,
                                                    MemberChanger* changer, std::function<void()> settled) {
  return std::make_unique<AddressKeeperImpl>(options, clock, node, store, peers, changer, std::move(settled));
}

}  // namespace keel::server
