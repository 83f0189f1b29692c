// keel-measure auth: what authentication costs, with 1,000 roles of 10 permissions.
//
//   keel-measure auth build/release/tools/keeld/keeld etcd --rounds 5
//
// The first server is measured with authentication on and off, and during a storm of logins. The login rate is measured
// for every server.

#include <algorithm>
#include <future>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "benchmarks/measure/commands.h"
#include "benchmarks/rounds/rounds.h"
#include "keel/client.h"

namespace keel::bench::auth_command {
namespace {

constexpr int kRoles = 1000;
constexpr int kPermissionsPerRole = 10;
constexpr int kStormLogins = 10000;
constexpr char kUser[] = "bench";
constexpr char kPassword[] = "bench-password";

class AuthComparison : Rounds {
 public:
  AuthComparison(const RoundOptions& options, const std::string& dir) : Rounds(options, dir), options_(options) {}

  absl::Status Run() {
    std::vector<Cluster> clusters;
    for (const std::string& server : options_.servers) {
      KEEL_ASSIGN_OR_RETURN(Cluster cluster, Start(server, /*members=*/3, /*tls=*/false));
      KEEL_RETURN_IF_ERROR(AddUsers(RootOf(cluster)->auth(), clusters.empty() ? kRoles : 1));
      if (clusters.empty()) KEEL_RETURN_IF_ERROR(MeasureRequests(cluster));
      KEEL_RETURN_IF_ERROR(RootOf(cluster)->auth().Enable().status());
      if (clusters.empty()) KEEL_RETURN_IF_ERROR(MeasureStorm(cluster));
      clusters.push_back(std::move(cluster));
    }
    for (int round = 0; round < std::min(options_.rounds, 3); ++round) {
      for (Cluster& cluster : clusters) KEEL_RETURN_IF_ERROR(Logins(cluster));
    }
    Print();
    return absl::OkStatus();
  }

 private:
  std::unique_ptr<Client> RootOf(const Cluster& cluster) const {
    return *Client::Create({.endpoints = LoadOf(cluster).endpoints, .user = "root", .password = kPassword});
  }

  WorkloadOptions UserLoad(const Cluster& cluster, const char* name) const {
    WorkloadOptions load = LoadOf(cluster);
    load.name = name;
    load.user = kUser;
    load.password = kPassword;
    load.key_space = 1000;
    return load;
  }

  // Creates the users and roles. The benchmark's user holds every role. Gaps keep the permitted ranges from merging.
  static absl::Status AddUsers(Auth& auth, int roles) {
    for (const char* user : {"root", kUser}) KEEL_RETURN_IF_ERROR(auth.AddUser(user, kPassword).status());
    for (int i = 0; i < roles; ++i) {
      const std::string role = absl::StrCat("role", i);
      KEEL_RETURN_IF_ERROR(auth.AddRole(role).status());
      for (int j = 0; j < kPermissionsPerRole; ++j) {
        const std::string prefix = i > 0 || j > 1 ? absl::StrCat("/team", i, "/", j, "/") : j == 0 ? "0" : "keel-bench";
        KEEL_RETURN_IF_ERROR(auth.GrantPermission(role, Permission::OnPrefix(prefix)).status());
      }
      KEEL_RETURN_IF_ERROR(auth.GrantRole(kUser, role).status());
    }
    return auth.GrantRole("root", "root").status();
  }

  absl::Status MeasureRequests(Cluster& cluster) {
    const std::unique_ptr<Client> root = RootOf(cluster);
    for (const char* name : {"put", "range"}) {
      for (int round = 0; round < options_.rounds; ++round) {
        for (const bool on : {round % 2 == 1, round % 2 == 0}) {
          KEEL_RETURN_IF_ERROR((on ? root->auth().Enable() : root->auth().Disable()).status());
          KEEL_RETURN_IF_ERROR(Throughput(cluster, UserLoad(cluster, name), on ? "auth on" : "auth off"));
        }
      }
    }
    Print();
    return absl::OkStatus();
  }

  static absl::Status ChangeLeader(Client& root) {
    std::string leader;
    uint64_t successor = 0;
    for (const std::string& endpoint : root.endpoints()) {
      KEEL_ASSIGN_OR_RETURN(const StatusResponse status, root.maintenance().Status(endpoint));
      if (status.is_leader()) leader = endpoint;
      if (!status.is_leader()) successor = status.header.member_id;
    }
    return root.maintenance().MoveLeader(leader, successor).status();
  }

  // Measures one second of steady puts after a change of leader, with and without concurrent logins.
  absl::Status MeasureStorm(Cluster& cluster) {
    WorkloadOptions steady = UserLoad(cluster, "put");
    steady.duration = absl::Seconds(1);
    steady.clients = 50;
    steady.rate = 500;
    steady.warm_up = absl::Milliseconds(300);  // The change of leader itself is not measured.
    WorkloadOptions storm = UserLoad(cluster, "login");
    storm.duration = steady.duration;
    storm.warm_up = steady.warm_up;
    storm.connections = 3;
    storm.rate = storm.clients = kStormLogins;
    KEEL_RETURN_IF_ERROR(Load(cluster, storm).status());  // Warms up, so that no measured login is a first login.
    for (int round = 0; round < 2 * std::min(options_.rounds, 5); ++round) {
      KEEL_RETURN_IF_ERROR(ChangeLeader(*RootOf(cluster)));
      WorkloadResult puts;
      WorkloadResult logins;
      const bool beside = round % 2 == 1;
      auto stormed = std::async(std::launch::async,
                                [&] { return beside ? Load(cluster, storm, &logins).status() : absl::OkStatus(); });
      KEEL_RETURN_IF_ERROR(Load(cluster, steady, &puts).status());
      KEEL_RETURN_IF_ERROR(stormed.get());
      Add(cluster, beside ? "the same beside the logins" : "p99 of 500 puts a second, us",
          absl::ToDoubleMicroseconds(puts.latency.Quantile(0.99)));
      if (beside)
        Add(cluster, "those logins, per second",
            static_cast<double>(logins.requests) / absl::ToDoubleSeconds(logins.elapsed));
    }
    Print();
    return absl::OkStatus();
  }

  // Measures the login rate with only 8 clients. With a hundred, a server that runs bcrypt for each login would answer
  // none within a round.
  absl::Status Logins(Cluster& cluster) {
    WorkloadOptions load = UserLoad(cluster, "login");
    load.clients = 8;
    load.duration = std::max(load.duration, absl::Seconds(1));
    WorkloadResult result;
    KEEL_RETURN_IF_ERROR(Load(cluster, load, &result).status());
    Add(cluster, "logins per second, 8 clients of one user",
        static_cast<double>(result.requests) / absl::ToDoubleSeconds(result.elapsed));
    return absl::OkStatus();
  }

  const RoundOptions& options_;
};

}  // namespace

int Main(int argc, char** argv) {
  RoundOptions options;
  CLI::App app("Says what authentication costs a server.");
  return RunRounds(app, argc, argv, options,
                   [&](const std::string& dir) { return AuthComparison(options, dir).Run(); });
}

}  // namespace keel::bench::auth_command
