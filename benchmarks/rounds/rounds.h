#pragma once

// The common part of benchmarks that start one cluster for each server program and measure them in alternating rounds.

#include <CLI/CLI.hpp>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "benchmarks/keel_bench/workload.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::bench {

struct RoundOptions {
  std::vector<std::string> servers;
  int rounds = 5;
  double seconds = 4;
  int clients = 100;
  bool json = false;
  std::string dir;
};

// A running cluster of one server program.
struct Cluster {
  std::string server;
  bool tls = false;
  tools::LocalCluster members;

  std::vector<pid_t> pids() {
    std::vector<pid_t> all;
    all.reserve(members.size());
    for (int i = 0; i < members.size(); ++i) all.push_back(members.process(i).pid());
    return all;
  }
};

class Rounds {
 protected:
  Rounds(const RoundOptions& options, const std::string& dir) : certs_(dir + "/certs"), options_(options), dir_(dir) {}

  absl::StatusOr<Cluster> Start(const std::string& server, int members, bool tls);
  // Returns a workload in which one client sends puts for the length of one round.
  WorkloadOptions LoadOf(const Cluster& cluster) const;
  // Runs the load and returns the CPU time that the members used meanwhile.
  static absl::StatusOr<absl::Duration> Load(Cluster& cluster, const WorkloadOptions& load,
                                             WorkloadResult* result = nullptr);
  // Runs `load` with all clients, and adds its request rate and CPU use to the results.
  absl::Status Throughput(Cluster& cluster, WorkloadOptions load, const std::string& condition);

  void Add(const Cluster& cluster, const std::string& what, double figure);
  // Prints the rows that were added since the last call.
  void Print();

  const std::string certs_;  // Where a cluster with TLS finds ca.crt, n1.crt to n3.crt and client.crt.

 private:
  const RoundOptions& options_;
  const std::string dir_;
  int clusters_ = 0;
  std::vector<std::pair<std::string, std::string>> rows_;  // Each row is (metric name, server program).
  std::map<std::pair<std::string, std::string>, std::vector<double>> figures_;
};

// Adds the flags of `options` to `app`, parses them, calls `run` with a temporary directory, and returns the exit code.
int RunRounds(CLI::App& app, int argc, char** argv, RoundOptions& options,
              const std::function<absl::Status(const std::string& dir)>& run);

}  // namespace keel::bench
