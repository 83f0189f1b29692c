#include "keel/leader_runner.h"

#include <algorithm>
#include <thread>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "base/clock.h"
#include "base/thread_name.h"
#include "base/timed_wait.h"
#include "keel/session.h"

namespace keel {
namespace client {
namespace {

// How often to check whether leadership was lost although the session is alive, as when the leader's key is deleted.
constexpr absl::Duration kLook = absl::Milliseconds(200);

}  // namespace

class LeaderRunnerCore {
 public:
  LeaderRunnerCore(Client& client, LeaderRunnerOptions options, std::function<void(Leadership&)> lead)
      : client_(client), options_(std::move(options)), lead_(std::move(lead)), thread_([this] { Run(); }) {}
  ~LeaderRunnerCore() { Stop(); }

  bool is_leader() const {
    absl::MutexLock lock(&mu_);
    return leads_;
  }
  bool AwaitLeadership(absl::Duration timeout) {
    absl::MutexLock lock(&mu_);
    AwaitFor(&mu_, absl::Condition(this, &LeaderRunnerCore::LeadsOrStops), timeout);
    return leads_;
  }
  bool is_stopping() const {
    absl::MutexLock lock(&mu_);
    return stopping_;
  }

  void Stop() {
    std::shared_ptr<Session> candidate;
    {
      absl::MutexLock lock(&mu_);
      stopping_ = true;
      if (!leads_) candidate = session_;
    }
    cancel_.request_stop();
    // Closing the session cancels the campaign and removes this candidate from the election.
    if (candidate != nullptr) (void)candidate->Close();
    absl::MutexLock lock(&join_mu_);
    if (thread_.joinable()) thread_.join();
  }

  bool Pause(const Election& election, absl::Duration timeout) {
    const absl::Time end = Clock::Real().Now() + timeout;
    while (election.is_leader()) {
      const absl::Duration left = end - Clock::Real().Now();
      absl::MutexLock lock(&mu_);
      if (AwaitFor(&mu_, absl::Condition(this, &LeaderRunnerCore::MustEnd), std::min(left, kLook))) return false;
      if (left <= kLook) break;
    }
    return election.is_leader();
  }

 private:
  bool LeadsOrStops() const ABSL_SHARED_LOCKS_REQUIRED(mu_) { return leads_ || stopping_; }
  bool MustEnd() const ABSL_SHARED_LOCKS_REQUIRED(mu_) { return stopping_ || lost_; }

  void Run() {
    NameThread("leader-runner");
    while (!is_stopping()) {
      const absl::Status status = LeadOnce();
      if (status.ok() || is_stopping()) continue;
      if (options_.on_error) options_.on_error(status);
      absl::MutexLock lock(&mu_);
      AwaitFor(&mu_, absl::Condition(&stopping_), options_.pause);
    }
  }

  // Campaigns and leads until the function returns, or the session or the election fails.
  absl::Status LeadOnce() {
    {
      absl::MutexLock lock(&mu_);
      lost_ = false;
    }
    SessionOptions session_options{.ttl = options_.ttl, .cancel = cancel_.get_token()};
    session_options.on_change = [this](SessionState state) {
      if (state != SessionState::kLost) return;
      absl::MutexLock lock(&mu_);
      lost_ = true;
    };
    auto opened = Session::Open(client_, session_options);
    if (!opened.ok()) return opened.status();
    const std::shared_ptr<Session> session = *std::move(opened);
    Election election(client_, *session, options_.name);
    if (!Begin(session)) return absl::OkStatus();
    absl::Status status = election.Campaign(options_.value);
    if (status.ok() && SetLeads(true)) {
      Leadership leadership(*this, election);
      lead_(leadership);
      SetLeads(false);
    }
    Begin(nullptr);
    if (status.ok() && election.is_leader()) (void)election.Resign();
    (void)session->Close();  // Revokes the lease, which deletes any remaining election key.
    return status;
  }

  // Registers the session so that Stop() can close it. Returns false if the runner is stopping.
  bool Begin(std::shared_ptr<Session> session) {
    absl::MutexLock lock(&mu_);
    session_ = std::move(session);
    return !stopping_;
  }
  // Sets `leads_` and returns its new value, which is always false once the runner is stopping.
  bool SetLeads(bool leads) {
    absl::MutexLock lock(&mu_);
    leads_ = leads && !stopping_;
    return leads_;
  }

  Client& client_;
  const LeaderRunnerOptions options_;
  const std::function<void(Leadership&)> lead_;
  std::stop_source cancel_;  // Cancels the opening of a session.

  mutable absl::Mutex mu_;
  std::shared_ptr<Session> session_ ABSL_GUARDED_BY(mu_);  // Set while the runner campaigns or leads.
  bool leads_ ABSL_GUARDED_BY(mu_) = false;
  bool lost_ ABSL_GUARDED_BY(mu_) = false;  // The session has been lost.
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;

  absl::Mutex join_mu_;  // The runner's own thread never takes this mutex.
  std::thread thread_ ABSL_GUARDED_BY(join_mu_);
};

}  // namespace client

bool Leadership::holds() const { return election_.is_leader() && !core_.is_stopping(); }
bool Leadership::Pause(absl::Duration timeout) { return core_.Pause(election_, timeout); }

LeaderRunner::LeaderRunner(Client& client, const LeaderRunnerOptions& options, std::function<void(Leadership&)> lead)
    : core_(std::make_unique<client::LeaderRunnerCore>(client, options, std::move(lead))) {}
LeaderRunner::~LeaderRunner() = default;

bool LeaderRunner::is_leader() const { return core_->is_leader(); }
bool LeaderRunner::AwaitLeadership(absl::Duration timeout) { return core_->AwaitLeadership(timeout); }
void LeaderRunner::Stop() { core_->Stop(); }

}  // namespace keel
