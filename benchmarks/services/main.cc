// keel-measure services: measures the load that registered instances put on three members, and what happens when all
// instances expire at once.
//
//   keel-measure services KEELD [INSTANCES=10000] [CONNECTIONS=300] [TTL_SECONDS=10]
//
// The instances belong to one service and run in a child process. Their lease renewals start evenly staggered, but fall
// into step when a member answers several in one batch.

#include <signal.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "benchmarks/keel_bench/server_usage.h"
#include "benchmarks/measure/commands.h"
#include "client/src/service_keys.h"
#include "keel/client.h"
#include "keel/service_registry.h"
#include "keel/session.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::bench::services_command {
namespace {

constexpr absl::Duration kMeasuredTime = absl::Seconds(10);
// The measurement waits this long, until gRPC's bandwidth pings on new connections have become rare.
constexpr absl::Duration kSettlingTime = absl::Seconds(30);
constexpr int kRegisteringThreads = 50;

struct Load {
  int instances = 10000;
  int connections = 300;
  int ttl_seconds = 10;
};

// The parts of a ServiceRegistration, without its thread.
struct Instance {
  std::optional<client::ServiceKeys> keys;
  std::unique_ptr<Session> session;
};

absl::Status RegisterForEver(const std::string& endpoints, const Load& load) {
  KEEL_ASSIGN_OR_RETURN(const auto client, Client::Create({.endpoints = absl::StrSplit(endpoints, ','),
                                                           .balance = Balance::kRoundRobin,
                                                           .connections_per_endpoint = (load.connections + 2) / 3}));
  const absl::Duration ttl = absl::Seconds(load.ttl_seconds);
  const absl::Time start = Clock::Real().Now();
  const auto register_from = [&](int first) {
    std::map<int, Instance> instances;
    for (;; absl::SleepFor(absl::Seconds(1))) {
      for (int i = first; i < load.instances; i += kRegisteringThreads) {
        Instance& instance = instances[i];
        if (instance.session != nullptr && instance.session->alive()) continue;
        absl::SleepFor(start + ttl * i / load.instances - Clock::Real().Now());
        const std::string address = absl::StrCat("127.1.", i / 250, ".", i % 250 + 1, ":8080");
        if (!instance.keys.has_value()) instance.keys.emplace(*client, "web", address, RegisterOptions{});
        auto session = Session::Open(*client, {.ttl = ttl});
        if (session.ok() && instance.keys->Write({.address = address}, (*session)->lease(), {}).ok()) {
          instance.session = *std::move(session);
        }
      }
    }
  };
  std::vector<std::jthread> threads(kRegisteringThreads);
  for (int i = 0; i < kRegisteringThreads; ++i) threads[i] = std::jthread(register_from, i);
  while (true) pause();
}

// Waits until all instances are listed and their `retained` flag (kept after lease expiry) equals the argument. Prints
// how long that took, and the lowest instance count seen.
absl::Status AwaitAll(Client& client, const Load& load, bool retained, const char* what) {
  const absl::Time start = Clock::Real().Now();
  size_t fewest = SIZE_MAX;
  for (; Clock::Real().Now() < start + absl::Minutes(1); absl::SleepFor(absl::Seconds(1))) {
    const auto listed = client.kv().Get("web/", {.prefix = true});
    if (!listed.ok()) continue;
    fewest = std::min(fewest, listed->kvs.size());
    int marked = 0;
    for (const KeyValue& kv : listed->kvs)
      marked += (kv.value.find("\"retained\":true") != std::string::npos) == retained;
    if (marked < load.instances) continue;
    std::printf("%s after %.1f s; never fewer than %zu listed\n", what,
                absl::ToDoubleSeconds(Clock::Real().Now() - start), fewest);
    return absl::OkStatus();
  }
  return absl::DeadlineExceededError(absl::StrCat("not ", what, " within a minute; at times only ", fewest, " listed"));
}

absl::Status PrintCpu(tools::LocalCluster& cluster, Client& client, const char* what) {
  std::vector<absl::Duration> used(cluster.size());
  KEEL_ASSIGN_OR_RETURN(const RangeResponse before, client.kv().Get("any"));
  for (const int sign : {-1, 1}) {
    if (sign > 0) absl::SleepFor(kMeasuredTime);
    for (int i = 0; i < cluster.size(); ++i) {
      KEEL_ASSIGN_OR_RETURN(const ServerUsage usage, ReadServerUsage({cluster.process(i).pid()}));
      used[i] += sign * usage.cpu;
    }
  }
  KEEL_ASSIGN_OR_RETURN(const RangeResponse after, client.kv().Get("any"));
  std::printf("%s, %ld writes; share of one processor:", what, after.header.revision - before.header.revision);
  for (int i = 0; i < cluster.size(); ++i) {
    KEEL_ASSIGN_OR_RETURN(const auto status, client.maintenance().Status(cluster.endpoint(i)));
    std::printf(" %s %.1f %%", status.is_leader() ? "leader" : "follower",
                100 * absl::FDivDuration(used[i], kMeasuredTime));
  }
  std::printf("\n");
  return absl::OkStatus();
}

absl::Status Measure(const std::string& keeld, const std::string& dir, const Load& load) {
  KEEL_ASSIGN_OR_RETURN(auto cluster, tools::LocalCluster::Create({.keeld = keeld, .dir = dir, .extra_flags = {}}));
  KEEL_RETURN_IF_ERROR(cluster.StartAll());
  KEEL_ASSIGN_OR_RETURN(const auto client, Client::Create({.endpoints = absl::StrSplit(cluster.endpoints(), ',')}));
  KEEL_RETURN_IF_ERROR(client->kv().Get("any", {}, {.timeout = absl::Minutes(1), .wait_for_ready = true}).status());
  KEEL_RETURN_IF_ERROR(PrintCpu(cluster, *client, "idle"));
  tools::ChildProcess::Options options;
  options.argv = {std::filesystem::read_symlink("/proc/self/exe"),
                  "services",
                  keeld,
                  absl::StrCat(load.instances),
                  absl::StrCat(load.connections),
                  absl::StrCat(load.ttl_seconds),
                  cluster.endpoints()};
  KEEL_ASSIGN_OR_RETURN(tools::ChildProcess instances, tools::ChildProcess::Start(options));
  KEEL_RETURN_IF_ERROR(AwaitAll(*client, load, /*retained=*/false, "all registered"));
  absl::SleepFor(kSettlingTime);
  KEEL_RETURN_IF_ERROR(PrintCpu(cluster, *client, "renewing"));
  instances.Signal(SIGSTOP);
  KEEL_RETURN_IF_ERROR(AwaitAll(*client, load, /*retained=*/true, "all retained"));
  instances.Signal(SIGCONT);
  return AwaitAll(*client, load, /*retained=*/false, "all back");
}

}  // namespace

int Main(int argc, char** argv) {
  const std::vector<std::string> args(argv + 1, argv + argc);
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  setvbuf(stdout, nullptr, _IOLBF, 0);
  Load load;
  const auto read = [&](size_t at, int* value) {
    return at >= args.size() || (absl::SimpleAtoi(args[at], value) && *value > 0);
  };
  if (args.empty() || args[0].starts_with("-") || !read(1, &load.instances) || !read(2, &load.connections) ||
      !read(3, &load.ttl_seconds)) {
    std::fprintf(stderr, "usage: keel-measure services KEELD [INSTANCES] [CONNECTIONS] [TTL_SECONDS]\n");
    return 2;
  }
  absl::Status status = absl::InternalError("cannot make a temporary directory");
  std::string dir = std::filesystem::temp_directory_path() / "keel-services-XXXXXX";
  if (args.size() == 5) {  // This is the child process that runs the instances.
    status = RegisterForEver(args[4], load);
  } else if (mkdtemp(dir.data()) != nullptr) {
    status = Measure(args[0], dir, load);
    std::filesystem::remove_all(dir);
  }
  if (!status.ok()) std::fprintf(stderr, "%s\n", status.ToString().c_str());
  return status.ok() ? 0 : 1;
}

}  // namespace keel::bench::services_command
