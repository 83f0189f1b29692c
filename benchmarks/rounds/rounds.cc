#include "benchmarks/rounds/rounds.h"

#include <signal.h>
#include <stdlib.h>

#include <algorithm>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/synchronization/mutex.h"
#include "base/status_macros.h"
#include "benchmarks/keel_bench/server_usage.h"

namespace keel::bench {

absl::StatusOr<Cluster> Rounds::Start(const std::string& server, int members, bool tls) {
  const std::string dir = absl::StrCat(dir_, "/", ++clusters_);
  std::filesystem::create_directories(dir);
  KEEL_ASSIGN_OR_RETURN(
      tools::LocalCluster started,
      tools::LocalCluster::Create(
          {.keeld = server, .dir = dir, .members = members, .tls_dir = tls ? certs_ : std::string()}));
  KEEL_RETURN_IF_ERROR(started.StartAll());
  Cluster cluster{.server = server, .tls = tls, .members = std::move(started)};
  WorkloadOptions first = LoadOf(cluster);
  first.total = 1;
  if (const absl::Status status = Load(cluster, first).status(); !status.ok()) {
    return absl::Status(status.code(), absl::StrCat(status.message(), "\n", cluster.members.LogTails(2000)));
  }
  return cluster;
}

WorkloadOptions Rounds::LoadOf(const Cluster& cluster) const {
  WorkloadOptions load{.endpoints = {}, .total = 0, .duration = absl::Seconds(options_.seconds)};
  for (int i = 0; i < cluster.members.size(); ++i) load.endpoints.push_back(cluster.members.endpoint(i));
  if (cluster.tls) {
    load.tls = {.ca_file = certs_ + "/ca.crt", .cert_file = certs_ + "/client.crt", .key_file = certs_ + "/client.key"};
  }
  return load;
}

absl::StatusOr<absl::Duration> Rounds::Load(Cluster& cluster, const WorkloadOptions& load, WorkloadResult* result) {
  WorkloadResult unused;
  if (result == nullptr) result = &unused;
  absl::StatusOr<ServerUsage> before = ServerUsage{};
  absl::StatusOr<ServerUsage> after = ServerUsage{};
  const std::vector<pid_t> pids = cluster.pids();
  KEEL_RETURN_IF_ERROR(
      RunWorkload(load, [&] { before = ReadServerUsage(pids); }, [&] { after = ReadServerUsage(pids); }, result));
  KEEL_RETURN_IF_ERROR(before.status());
  KEEL_RETURN_IF_ERROR(after.status());
  if (!result->errors.empty()) {
    return absl::UnavailableError(absl::StrCat("requests failed: ", result->errors.begin()->first));
  }
  return after->cpu - before->cpu;
}

void Rounds::Add(const Cluster& cluster, const std::string& what, double figure) {
  const std::pair<std::string, std::string> row = {what, std::filesystem::path(cluster.server).filename().string()};
  if (figures_[row].empty()) rows_.push_back(row);
  figures_[row].push_back(figure);
}

void Rounds::Print() {
  for (const auto& row : rows_) {
    std::vector<double>& figures = figures_[row];
    if (options_.json) {
      const nlohmann::ordered_json json = {{"what", row.first}, {"server", row.second}, {"figures", figures}};
      absl::PrintF("%s\n", json.dump());
    } else {
      std::sort(figures.begin(), figures.end());
      absl::PrintF("%-52s %-8s %10.1f %10.1f %10.1f\n", row.first, row.second, figures.front(),
                   figures[(figures.size() - 1) / 2], figures.back());
    }
  }
  std::fflush(stdout);
  rows_.clear();
}

absl::Status Rounds::Throughput(Cluster& cluster, WorkloadOptions load, const std::string& condition) {
  load.clients = options_.clients;
  load.connections = 6;
  load.warm_up = std::min(absl::Seconds(1), load.duration / 3);
  WorkloadResult result;
  KEEL_ASSIGN_OR_RETURN(const absl::Duration cpu, Load(cluster, load, &result));
  const auto requests = static_cast<double>(result.requests);
  const std::string how = absl::StrCat(options_.clients, " clients, ", condition);
  Add(cluster, absl::StrCat(load.name, "s per second, ", how), requests / absl::ToDoubleSeconds(result.elapsed));
  Add(cluster, absl::StrCat("server CPU of a ", load.name, ", us, ", how), absl::ToDoubleMicroseconds(cpu) / requests);
  return absl::OkStatus();
}

int RunRounds(CLI::App& app, int argc, char** argv, RoundOptions& options,
              const std::function<absl::Status(const std::string& dir)>& run) {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  signal(SIGPIPE, SIG_IGN);
  options.dir = std::filesystem::temp_directory_path().string();
  app.add_option("servers", options.servers, "programs to measure")->required();
  app.add_option("--rounds", options.rounds, "times that each figure is taken")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  app.add_option("--seconds", options.seconds, "of a round")->check(CLI::PositiveNumber)->capture_default_str();
  app.add_option("--clients", options.clients, "requests in flight")->check(CLI::PositiveNumber)->capture_default_str();
  app.add_flag("--json", options.json, "print one line of JSON per row, with every figure");
  app.add_option("--dir", options.dir, "where data directories are made, and removed")->capture_default_str();
  CLI11_PARSE(app, argc, argv);

  std::string dir = absl::StrCat(options.dir, "/keel-rounds-XXXXXX");
  if (mkdtemp(dir.data()) == nullptr) {
    absl::FPrintF(stderr, "%s: cannot create a directory in %s\n", argv[0], options.dir);
    return 1;
  }
  if (!options.json) absl::PrintF("%-52s %-8s %10s %10s %10s\n", "", "server", "least", "median", "most");
  const absl::Status status = run(dir);
  std::error_code ignored;
  std::filesystem::remove_all(dir, ignored);
  if (status.ok()) return 0;
  absl::FPrintF(stderr, "%s: %s\n", argv[0], std::string(status.message()));
  return 1;
}

}  // namespace keel::bench
