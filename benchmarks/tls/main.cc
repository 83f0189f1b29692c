// keel-measure tls: measures the cost of TLS, and of clients that never finish their handshake.
//
//   keel-measure tls build/release/tools/keeld/keeld etcd --rounds 5
//
// Each named server program runs on loopback with its defaults, and must accept etcd's flags. The rounds alternate, so
// that other load on the machine affects all programs alike.

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "base/version.h"
#include "benchmarks/keel_bench/server_usage.h"
#include "benchmarks/keel_bench/workload.h"
#include "benchmarks/measure/commands.h"
#include "benchmarks/rounds/rounds.h"
#include "benchmarks/tls/connections.h"
#include "certificate/authority.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::bench::tls_command {
namespace {

constexpr int kDaysValid = 2;
constexpr int kSteadyPutsPerSecond = 200;
constexpr int kSteadyClients = 50;

struct Options : RoundOptions {
  int threads = 8;
  int stalled = 300;
  std::string only;
  std::string putbench;
};

class Comparison : Rounds {
 public:
  Comparison(const Options& options, const std::string& dir) : Rounds(options, dir), options_(options) {}

  absl::Status Run() {
    KEEL_RETURN_IF_ERROR(MakeCertificates());
    if (options_.only != "puts") KEEL_RETURN_IF_ERROR(MeasureConnections());
    return options_.only == "connections" ? absl::OkStatus() : MeasurePuts();
  }

 private:
  absl::Status MakeCertificates() {
    KEEL_RETURN_IF_ERROR(CreateAuthority(certs_, "Benchmark CA", kDaysValid).status());
    for (const char* member : {"n1", "n2", "n3"}) {
      KEEL_RETURN_IF_ERROR(IssueCertificate(certs_, {.name = member, .days = kDaysValid}).status());
    }
    return IssueCertificate(certs_, {.name = "client", .is_client_only = true, .days = kDaysValid}).status();
  }

  // Measures how many TLS connections per second each server program accepts as a single member.
  absl::Status MeasureConnections() {
    std::vector<Cluster> clusters;
    for (const std::string& server : options_.servers) {
      KEEL_ASSIGN_OR_RETURN(Cluster cluster, Start(server, /*members=*/1, /*tls=*/true));
      clusters.push_back(std::move(cluster));
    }
    for (int round = 0; round < options_.rounds; ++round) {
      for (Cluster& cluster : clusters) {
        KEEL_RETURN_IF_ERROR(Connections(cluster));
        KEEL_RETURN_IF_ERROR(Steady(cluster, "p99 of steady puts, ms"));
        KEEL_ASSIGN_OR_RETURN(const auto stalled, StalledHandshakes::Open(PortOf(cluster), options_.stalled));
        KEEL_RETURN_IF_ERROR(
            Steady(cluster, absl::StrCat("the same beside ", options_.stalled, " stalled handshakes")));
      }
      std::reverse(clusters.begin(), clusters.end());
    }
    Print();
    return absl::OkStatus();
  }

  uint16_t PortOf(const Cluster& cluster) const { return ParseUrl(cluster.members.endpoint(0))->port; }

  absl::Status Connections(Cluster& cluster) {
    const TlsTarget target{.port = PortOf(cluster),
                           .ca_file = certs_ + "/ca.crt",
                           .cert_file = certs_ + "/client.crt",
                           .key_file = certs_ + "/client.key"};
    ConnectionCount count;
    KEEL_ASSIGN_OR_RETURN(const ServerUsage before, ReadServerUsage(cluster.pids()));
    const absl::Duration own_before = OwnCpu();
    KEEL_RETURN_IF_ERROR(CountConnections(target, options_.threads, absl::Seconds(options_.seconds), &count));
    KEEL_ASSIGN_OR_RETURN(const ServerUsage after, ReadServerUsage(cluster.pids()));
    const auto connections = static_cast<double>(count.connections);
    Add(cluster, "new connections per second", connections / options_.seconds);
    Add(cluster, "server CPU of a connection, us", absl::ToDoubleMicroseconds(after.cpu - before.cpu) / connections);
    Add(cluster, "client CPU of a connection, us", absl::ToDoubleMicroseconds(OwnCpu() - own_before) / connections);
    Add(cluster, "p99 of a connection, ms", absl::ToDoubleMilliseconds(count.latency.Quantile(0.99)));
    return absl::OkStatus();
  }

  // Sends puts at a fixed rate, whether the server keeps up or not.
  absl::Status Steady(Cluster& cluster, const std::string& what) {
    WorkloadOptions load = LoadOf(cluster);
    load.clients = kSteadyClients;
    load.rate = kSteadyPutsPerSecond;
    WorkloadResult result;
    KEEL_RETURN_IF_ERROR(Load(cluster, load, &result).status());
    Add(cluster, what, absl::ToDoubleMilliseconds(result.latency.Quantile(0.99)));
    return absl::OkStatus();
  }

  // Measures put throughput with etcd's Go client, which uses Go's TLS library and packs many requests per TLS record.
  absl::Status GoThroughput(const Cluster& cluster, const std::string& condition) {
    const WorkloadOptions load = LoadOf(cluster);
    tools::ChildProcess::Options command;
    command.argv = {options_.putbench,
                    "-conns=6",
                    absl::StrCat("-endpoint=", absl::StrJoin(load.endpoints, ",")),
                    absl::StrCat("-in-flight=", options_.clients),
                    absl::StrCat("-duration=", absl::FormatDuration(load.duration)),
                    absl::StrCat("-warm-up=", absl::FormatDuration(load.duration / 3))};
    if (cluster.tls) {
      command.argv.insert(command.argv.end(),
                          {"-cacert=" + load.tls.ca_file, "-cert=" + load.tls.cert_file, "-key=" + load.tls.key_file});
    }
    KEEL_ASSIGN_OR_RETURN(const tools::CommandResult result,
                          tools::RunCommand(command, 2 * load.duration + absl::Minutes(1)));
    const std::vector<std::string> words = absl::StrSplit(result.out, ' ');  // "100 in flight: 12345 puts/s"
    double rate = 0;
    if (result.exit_code != 0 || words.size() != 5 || !absl::SimpleAtod(words[3], &rate)) {
      return absl::UnavailableError(absl::StrCat(options_.putbench, " failed: ", result.out, result.err));
    }
    Add(cluster, absl::StrCat("puts per second, ", options_.clients, " Go clients, ", condition), rate);
    return absl::OkStatus();
  }

  // Measures puts on a three-member cluster of each server program, with and without TLS.
  absl::Status MeasurePuts() {
    std::vector<Cluster> clusters;
    for (const std::string& server : options_.servers) {
      for (const bool tls : {false, true}) {
        KEEL_ASSIGN_OR_RETURN(Cluster cluster, Start(server, /*members=*/3, tls));
        clusters.push_back(std::move(cluster));
      }
    }
    for (int round = 0; round < options_.rounds; ++round) {
      for (Cluster& cluster : clusters) {
        const std::string condition = cluster.tls ? "TLS" : "plain text";
        KEEL_RETURN_IF_ERROR(Throughput(cluster, LoadOf(cluster), condition));
        if (!options_.putbench.empty()) KEEL_RETURN_IF_ERROR(GoThroughput(cluster, condition));
      }
      std::reverse(clusters.begin(), clusters.end());
    }
    Print();
    return absl::OkStatus();
  }

  const Options& options_;
};

}  // namespace

int Main(int argc, char** argv) {
  Options options;
  CLI::App app("Says what TLS costs a server, and what clients cost that never finish their handshake.");
  app.set_version_flag("--version", std::string("keel-measure tls ") + kVersion);
  app.add_option("--threads", options.threads, "clients that connect anew all the time")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  app.add_option("--stalled", options.stalled, "connections that never finish their handshake")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  app.add_option("--only", options.only, "one half of the figures")->check(CLI::IsMember({"connections", "puts"}));
  app.add_option("--putbench", options.putbench,
                 "tests/compat/interop/clients/go/putbench, built: a second load of puts")
      ->check(CLI::ExistingFile);
  return RunRounds(app, argc, argv, options, [&](const std::string& dir) { return Comparison(options, dir).Run(); });
}

}  // namespace keel::bench::tls_command
