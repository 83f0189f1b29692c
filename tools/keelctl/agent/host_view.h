#pragma once

#include <map>
#include <optional>
#include <vector>
#include "tools/keelctl/agent/host_change.h"

namespace keel::ctl::agent {

// Has the node's instances and checks as far as the agent knows them, to answer while no member can. Not thread-safe.
class HostView {
 public:
  // Unless `is_complete`, the node may have further instances and checks until Follow() is called.
  HostView(std::string node, bool is_complete) : node_(std::move(node)), is_complete_(is_complete) {}

  // Returns whether the request is one for Read().
  static bool Serves(const server::HttpRequest& request);
  // Returns nullopt if the agent does not know the answer. It cannot check a token, so it shows only what was
  // registered with the caller's or with its own.
  std::optional<server::HttpResponse> Read(const server::HttpRequest& request, absl::Time now) const;
  // Returns Consul's refusal if the change is about an instance or a check that the node does not have.
  std::optional<server::HttpResponse> Refusal(const HostChange& change) const;
  // Returns whether the check has had a later heartbeat.
  bool IsOvertaken(const HostChange& heartbeat) const;
  bool HasExpired(const HostChange& heartbeat, absl::Time now) const;
  // Returns a failing heartbeat for each check whose TTL has run out, and that was last fed before `fed_before`.
  std::vector<HostChange> Expiries(absl::Time fed_before, absl::Time now) const;
  // Returns the last heartbeat of each check that has another status in `state`.
  std::vector<HostChange> LostHeartbeats(const consulpb::NodeState& state, absl::Time now) const;
  // Returns the last heartbeat of each TTL check that has not failed, for Recall() after a restart.
  std::vector<HostChange> LastHeartbeats() const;
  // Returns whether the change defines a TTL check again that has failed.
  bool RepeatsFailedCheck(const HostChange& change) const;
  bool ChangesStatus(const HostChange& heartbeat) const;
  // Returns the checks that the agent has to run, in the form in which a member tells them.
  consulpb::NodeState ProbedChecks() const;

  void Apply(const HostChange& change);
  // Applies a stored change. A later heartbeat may have followed it until `until`, so the catalog's status wins.
  void Recall(const HostChange& change, absl::Time until);
  // Lets the status that the agent remembers of a check win, if the catalog has gone back or lacks the check.
  void TrustMemory(const consulpb::NodeState& state, bool is_rolled_back);
  // Applies a change that the cluster has not seen, unless it touches what another token has registered.
  void Anticipate(const HostChange& change);
  void NoteProbe(const std::string& id, consulpb::Health health, const std::string& output);
  // Takes over which instances and checks the catalog has. It keeps the TTL checks of the `incomplete` instances, whose
  // files have yet to be registered again.
  void Follow(const consulpb::NodeState& state, const std::set<std::string>& incomplete, absl::Time now);

  // This is the answer to agent/self. It is empty until a member has given it, because it names the datacenter.
  const std::string& self() const { return self_; }
  void set_self(std::string json) { self_ = std::move(json); }

 private:
  template <typename Record>
  struct Known {
    Record record;
    std::optional<std::string> credential = std::nullopt;  // It is missing if the agent has not seen the definition.
    absl::Time fed_at = absl::InfinitePast();
    std::string feeder = {};    // The credential of the last heartbeat or registration.
    bool is_reported = false;   // The status is one that the check's program has given.
    absl::Duration doubt = {};  // Recall() has added this to `fed_at`.
  };
  using Checks = std::map<std::string, Known<consulpb::Check>>;

  // Returns the instance, or the node for an empty id, with those of `checks` that belong to it, as they are now.
  consulpb::Registration WithChecks(const std::string& id, const Checks& checks, absl::Time now) const;
  std::optional<server::HttpResponse> ReadHealth(const server::HttpRequest& request, absl::Time now) const;

  std::string node_;
  bool is_complete_;
  bool has_followed_ = false;  // Until then, a check may be critical only because the agent lacks its status.
  std::map<std::string, Known<consulpb::Registration>> instances_;
  Checks checks_;
  std::set<std::string> recalled_;  // The catalog has not yet been asked for the status of these checks.
  std::string self_;
};

}  // namespace keel::ctl::agent
