#include "server/frontend/ops/cluster_sampler.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/synchronization/blocking_counter.h"
#include "absl/time/clock.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/frontend/ops/sample_service.h"

namespace keel::server {
namespace {

// Members get one election timeout to answer, clamped to these bounds. The minimum is above `doctor`'s threshold for a
// slow read, and the maximum is below the console's request timeout.
constexpr absl::Duration kGatherTimeoutMin = absl::Milliseconds(1500);
constexpr absl::Duration kGatherTimeoutMax = absl::Seconds(10);
constexpr size_t kSampleBytesMax = 4u << 20;

struct TimedSample {
  absl::StatusOr<console::SampleResponse> sample = absl::NotFoundError("the member has no usable peer URL");
  absl::Time answered;  // A wall-clock time.
};

CheckedStatus StatusFromWire(const etcdserverpb::StatusResponse& wire) {
  return {.header = {.member_id = wire.header().member_id(), .revision = wire.header().revision()},
          .version = wire.version(),
          .db_size_in_use = wire.dbsizeinuse(),
          .db_size_quota = wire.dbsizequota(),
          .leader = wire.leader(),
          .raft_index = wire.raftindex(),
          .raft_term = wire.raftterm(),
          .raft_applied_index = wire.raftappliedindex(),
          .errors = {wire.errors().begin(), wire.errors().end()}};
}

MemberFacts FactsFromSample(const storage::MemberRecord& record, const TimedSample& timed, absl::Time asked) {
  MemberFacts facts{.name = record.name.empty() ? absl::StrCat(absl::Hex(record.id)) : record.name,
                    .endpoint = record.client_urls.empty() ? "" : record.client_urls.front(),
                    .id = record.id,
                    .peer_urls = record.peer_urls,
                    .learner = record.learner || record.observer};
  if (!timed.sample.ok()) {
    facts.status = timed.sample.status();
    facts.metrics = timed.sample.status();
    return facts;
  }
  facts.status = StatusFromWire(timed.sample->status());
  facts.metrics = MetricsPage::Parse(timed.sample->metrics());
  const absl::Time told = absl::FromUnixMicros(timed.sample->unix_micros());
  facts.clock = {.low = told - timed.answered, .high = told - asked};
  return facts;
}

}  // namespace

ClusterFacts ClusterSampler::Gather(const std::vector<storage::MemberRecord>& members) {
  std::erase_if(channels_, [&](const auto& entry) {
    return std::none_of(members.begin(), members.end(), [&](const auto& member) { return member.id == entry.first; });
  });
  const absl::Time begin = Clock::Real().Now();
  const absl::Time deadline = begin + std::clamp(member_.limits.election_timeout, kGatherTimeoutMin, kGatherTimeoutMax);
  ClusterFacts facts{.now = absl::Now()};
  std::vector<TimedSample> samples(members.size());
  absl::BlockingCounter pending(static_cast<int>(members.size()) + 1);

  member_.AwaitCurrent(deadline, [&](const absl::Status& status) {
    if (status.ok()) {
      facts.read = Clock::Real().Now() - begin;
    } else {
      facts.read =
          absl::IsDeadlineExceeded(status) ? absl::DeadlineExceededError("no quorum answered in time") : status;
    }
    pending.DecrementCount();
  });
  console::SampleRequest request;
  request.set_cluster_id(member_.cluster_id);
  request.set_founding_id(member_.state->beginning());
  TimedSample* own = nullptr;
  for (size_t i = 0; i < members.size(); ++i) {
    if (members[i].id == member_.member_id) own = &samples[i];
    RpcChannel* const channel = own == &samples[i] ? nullptr : ChannelTo(members[i]);
    if (channel == nullptr) {
      pending.DecrementCount();
      continue;
    }
    calls_.Ask<console::SampleResponse>(
        channel, "/keel.console.Samples/Sample", request, deadline,
        [&pending, timed = &samples[i]](absl::StatusOr<console::SampleResponse> sample) {
          *timed = {.sample = std::move(sample), .answered = absl::Now()};
          pending.DecrementCount();
        });
  }
  // This member takes its sample while the others take theirs, so that the log positions can be compared.
  if (own != nullptr) *own = {.sample = SampleOf(member_), .answered = absl::Now()};
  pending.Wait();

  for (size_t i = 0; i < members.size(); ++i) {
    facts.members.push_back(FactsFromSample(members[i], samples[i], facts.now));
  }
  return facts;
}

RpcChannel* ClusterSampler::ChannelTo(const storage::MemberRecord& peer) {
  Channel& known = channels_[peer.id];
  if (known.channel == nullptr || known.urls != peer.peer_urls) {
    std::vector<Url> urls = UsableUrls(peer.peer_urls);
    if (urls.empty()) return nullptr;
    const ClientConnection::Options options = {.message_bytes_max = kSampleBytesMax, .dial = {.tls = tls_}};
    if (io_ == nullptr || !io_->status().ok()) io_ = std::make_unique<ClientIo>("console-io");
    if (!io_->status().ok()) return nullptr;
    known = {.urls = peer.peer_urls,
             .channel = std::make_unique<RpcChannel>(io_.get(), std::move(urls),
                                                     options.WithTimeoutsOfAtLeast(member_.limits.election_timeout))};
  }
  return known.channel.get();
}

}  // namespace keel::server
