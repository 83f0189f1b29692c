#pragma once

// Runs a function in one process at a time: whichever leads. When that process dies, the next one runs it.
//
//   auto lead = [&](keel::Leadership& leadership) {
//     do {
//       Index(leadership.election().fencing_token());
//     } while (leadership.Pause(absl::Minutes(1)));  // False at once when another process may lead.
//   };
//   keel::LeaderRunner runner(client, {.name = "leaders/indexer", .value = "10.0.0.7:80"}, lead);
//   if (!runner.AwaitLeadership(absl::Seconds(30))) return Follow("whoever leads");

#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "keel/client.h"
#include "keel/election.h"

namespace keel {

namespace client {
class LeaderRunnerCore;
}  // namespace client

// Represents one period of leadership. LeaderRunner passes it to the `lead` callback. Thread-safe.
class Leadership {
 public:
  // Returns false once leadership may have been lost or the runner is stopping. The `lead` callback must then return.
  bool holds() const;
  // Blocks for `timeout` or until the leadership ends, and returns holds().
  bool Pause(absl::Duration timeout);
  // The election provides the fencing token, fenced transactions and Proclaim().
  Election& election() { return election_; }

 private:
  friend class client::LeaderRunnerCore;
  Leadership(client::LeaderRunnerCore& core, Election& election) : core_(core), election_(election) {}

  client::LeaderRunnerCore& core_;
  Election& election_;
};

struct LeaderRunnerOptions {
  std::string name;                         // The election's name; see Election.
  std::string value;                        // Identifies this process to those who observe the election.
  absl::Duration ttl = absl::Seconds(10);   // The lease's TTL, which bounds the failover time after a crash.
  absl::Duration pause = absl::Seconds(1);  // The pause between attempts while the cluster cannot be reached.
  // Called on the runner's thread when an attempt to lead fails. The runner then tries again.
  std::function<void(const absl::Status&)> on_error = nullptr;
};

// Runs a loop on its own thread: it campaigns, calls `lead` when elected, and resigns when `lead` returns. `client`
// must outlive the runner. Thread-safe.
class LeaderRunner {
 public:
  LeaderRunner(Client& client, const LeaderRunnerOptions& options, std::function<void(Leadership&)> lead);
  // Calls Stop().
  ~LeaderRunner();
  LeaderRunner(const LeaderRunner&) = delete;
  LeaderRunner& operator=(const LeaderRunner&) = delete;

  // Returns whether the `lead` callback is running now.
  bool is_leader() const;
  // Blocks until this process leads. Returns false if `timeout` passes first.
  bool AwaitLeadership(absl::Duration timeout);
  // Stops campaigning, waits for the `lead` callback to return, and resigns. Must not be called from that callback.
  void Stop();

 private:
  std::unique_ptr<client::LeaderRunnerCore> core_;
};

}  // namespace keel
