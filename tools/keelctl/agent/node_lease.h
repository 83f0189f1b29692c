#pragma once

#include <atomic>
#include "base/clock.h"
#include "tools/keelctl/agent/member_link.h"

namespace keel::ctl::agent {

// The agent may store nothing, so its node's ID comes from its place. Only one process on a host can listen there.
std::string NodeId(const Options& options, const std::string& node);
// Returns the request that removes a node with its instances.
server::HttpRequest NodeRemoval(const std::string& node);

// Registers the node, and renews its lease. Only Leave() removes the node, so a restart within the TTL changes nothing.
class NodeLease {
 public:
  struct Host {
    // This runs after each registration, and gets the answer to agent/self.
    std::function<void(std::string self)> on_joined;
    // Returns whether the catalog has all that has happened on the host until that time. It must not block.
    std::function<bool(absl::Time)> has_caught_up;
    std::function<std::map<std::string, std::string>()> meta;  // The node registers again when this changes.
    bool has_had_node = false;  // The --data-dir has stood for this node before, perhaps at another address.
  };

  NodeLease(const Options* options, MemberLink* link, Say say, Host host)
      : options_(*options), link_(*link), say_(std::move(say)), host_(std::move(host)) {
    job_.Start();
  }

  // Returns whether the node passes, or the first callers should wait for it no longer. Thread-safe.
  bool has_tried() const { return has_tried_; }
  // Returns an error if the cluster has refused the first registration, and trying again would not help. Thread-safe.
  absl::Status refusal() const { return is_refused_ ? absl::FailedPreconditionError(trouble_) : absl::OkStatus(); }

  // Ends the renewals, and removes the node with its instances.
  server::HttpResponse Leave();

 private:
  absl::Duration Step();
  server::HttpResponse Join();
  server::HttpResponse Renew();

  const Options& options_;
  MemberLink& link_;
  const Say say_;
  const Host host_;
  // The lease outlasts a pause and three members that hang.
  const absl::Duration period_ = options_.ttl / 5;
  const absl::Time started_at_ = Clock::Real().Now();
  std::string address_ = options_.address;
  std::map<std::string, std::string> sent_meta_;
  bool has_joined_ = false;
  absl::Time back_since_ = absl::InfiniteFuture();  // Since then, each renewal has found the node failed.
  absl::Duration held_for_;  // The failed node has waited so long for the catalog, not counting outages.
  std::string trouble_;      // It does not change once `is_refused_` is set.
  std::atomic<bool> has_tried_ = false;
  std::atomic<bool> is_refused_ = false;
  Job job_{"node-lease", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
