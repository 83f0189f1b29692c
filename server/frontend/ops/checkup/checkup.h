#pragma once

// What `doctor` makes of a cluster: facts in, findings out. Pure.

#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "server/frontend/ops/checkup/expiry.h"
#include "server/frontend/ops/checkup/metrics_page.h"

namespace keel {

// A member's clock minus ours lies in here. Each answer gives bounds; several narrow them.
struct ClockBounds {
  absl::Duration low = -absl::InfiniteDuration();
  absl::Duration high = absl::InfiniteDuration();

  // From an answer that carried `server_time` (whole seconds, cut) and was under way between `asked` and `answered`.
  void Narrow(absl::Time asked, absl::Time answered, absl::Time server_time);
  bool known() const { return low > -absl::InfiniteDuration() && low <= high; }
};

// The parts of a member's answer to Status that are checked or shown.
struct CheckedStatus {
  struct Header {
    uint64_t cluster_id = 0;
    uint64_t member_id = 0;
    int64_t revision = 0;
  };

  bool is_leader() const { return leader != 0 && leader == header.member_id; }

  Header header = {};
  std::string version = {};
  int64_t db_size_in_use = 0;
  int64_t db_size_quota = 0;
  uint64_t leader = 0;
  uint64_t raft_index = 0;
  uint64_t raft_term = 0;
  uint64_t raft_applied_index = 0;
  std::vector<std::string> errors = {};
};

struct MemberFacts {
  std::string name;      // Or its id, when it has none yet.
  std::string endpoint;  // Empty: it never started, so it has none.
  uint64_t id = 0;       // 0: nobody lists the members, and this is an endpoint as it was given.
  std::vector<std::string> peer_urls;
  bool learner = false;
  absl::StatusOr<CheckedStatus> status = absl::UnknownError("not asked");
  absl::StatusOr<MetricsPage> metrics = absl::UnknownError("not asked");
  ClockBounds clock;
  std::vector<Certificate> certificates;
};

// "n1 (http://10.0.0.1:2379)".
std::string Named(const MemberFacts& member);

struct ClusterFacts {
  absl::Time now;
  std::vector<MemberFacts> members;
  std::vector<Certificate> own_certificates = {};  // By which keelctl proves who it is; its issuers' behind it.
  absl::StatusOr<absl::Duration> read = absl::UnknownError("not tried");  // A linearizable read, and how long it took.
  std::vector<MemberFacts> other_endpoints = {};  // The given endpoints that the member list does not name.
};

enum class Severity { kOk, kWarning, kProblem };

// "ok", "warning", "problem".
const char* SeverityName(Severity severity);

struct Finding {
  Severity severity = Severity::kOk;
  std::string subject;      // "quorum", "disk", ...
  std::string text;         // What is the case.
  std::string advice = {};  // What to do; empty if nothing.
};

// Takes from each member the answers that another one has given at its client URL. It gets those of one of the
// `other_endpoints` instead, if it has answered there.
void AttributeAnswers(ClusterFacts* facts);

// One finding or more for every subject, also where all is well; of a cluster that cannot be seen, only "members".
// Endpoints of several clusters give only "clusters" and "drill".
std::vector<Finding> Examine(const ClusterFacts& facts);

}  // namespace keel
