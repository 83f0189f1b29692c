#include "server/cluster/membership/attribute_publisher.h"

#include <optional>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/run_queue.h"

namespace keel::server {
namespace {

class AttributePublisherImpl final : public AttributePublisher {
 public:
  AttributePublisherImpl(const Options& options, Proposer* proposer, const Clock* clock,
                         std::function<void()> published, std::function<void(absl::Status)> refused)
      : options_(options),
        proposer_(*proposer),
        clock_(*clock),
        published_(std::move(published)),
        refused_(std::move(refused)) {
    queue_->Run([this] { Attempt(); });
  }

  ~AttributePublisherImpl() override { Stop(); }

  void Stop() override { queue_->Stop(); }

 private:
  void Attempt() {
    if (!options_.has_state()) {
      queue_->RunAfter(options_.retry_after / 5, [this] { Attempt(); });
      return;
    }
    command::Command command;
    *command.mutable_member_attributes() = options_.attributes;
    proposer_.Submit(std::move(command), clock_.Now() + options_.attempt_timeout,
                     [this, queue = queue_](absl::StatusOr<ApplyResult> result) {
                       queue->Run([this, result = std::move(result)] { OnResult(result); });
                     });
  }

  void OnResult(const absl::StatusOr<ApplyResult>& result) {
    if (result.ok()) return result->status.ok() ? published_() : refused_(result->status);
    // A member whose apply has stopped may stay up for reads.
    if (!std::exchange(has_stopped_, result.status() == errors::kStopped()))
      KEEL_LOG_WARN("failed to publish local member to cluster through raft", {{"error", result.status()}});
    queue_->RunAfter(options_.retry_after, [this] { Attempt(); });
  }

  const Options options_;
  Proposer& proposer_;
  const Clock& clock_;
  const std::function<void()> published_;
  const std::function<void(absl::Status)> refused_;
  bool has_stopped_ = false;
  // Shared with the answer, which may come after the end.
  const std::shared_ptr<RunQueue> queue_ = std::make_shared<RunQueue>("publish");
};

}  // namespace

std::unique_ptr<AttributePublisher> AttributePublisher::Start(const Options& options, Proposer* proposer,
                                                              const Clock* clock, std::function<void()> published,
                                                              std::function<void(absl::Status)> refused) {
  return std::make_unique<AttributePublisherImpl>(options, proposer, clock, std::move(published), std::move(refused));
}

}  // namespace keel::server
