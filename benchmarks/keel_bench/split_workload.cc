#include "benchmarks/keel_bench/split_workload.h"

#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "benchmarks/keel_bench/child_process.h"
#include "benchmarks/keel_bench/pump.h"
#include "benchmarks/keel_bench/server_usage.h"

// A child sends four lines of JSON: when connected, at the start and the end of the measurement, and with its result.
// A failure replaces any of those lines. After the first line the child waits for a line from the parent.

namespace keel::bench {
namespace {

using Json = nlohmann::json;
using Children = std::vector<std::unique_ptr<ChildProcess>>;

constexpr char kStageReached[] = "{}";

// Returns one child's share of the workload. The first children take any remainder, to match how Tally numbers
// requests.
WorkloadOptions OptionsOfChild(WorkloadOptions options, int process) {
  const auto share = [&]<typename Count>(Count all) {
    const auto processes = static_cast<Count>(options.processes);
    return all / processes + (static_cast<Count>(process) < all % processes ? 1 : 0);
  };
  options.process = process;
  options.clients = share(options.clients);
  options.connections = share(options.connections);
  options.total = share(options.total);
  return options;
}

Json RunChild(const WorkloadOptions& options, LineSocket& parent) {
  absl::Duration cpu;
  const auto connected = [&] {
    parent.Send(kStageReached);
    parent.Receive();
  };
  const auto started = [&] {
    cpu -= OwnCpu();
    parent.Send(kStageReached);
  };
  const auto ended = [&] {
    cpu += OwnCpu();
    parent.Send(kStageReached);
  };
  WorkloadResult result;
  const absl::Status status = RunWorkload(options, started, ended, &result, connected);
  if (!status.ok()) return {{"failure", std::string(status.message())}, {"code", status.code()}};
  const Histogram::Snapshot latency = result.latency.TakeSnapshot();
  return {{"requests", result.requests}, {"errors", result.errors},     {"cpu_ns", absl::ToInt64Nanoseconds(cpu)},
          {"buckets", latency.buckets},  {"sum_ns", latency.sum_nanos}, {"max_ns", latency.max_nanos}};
}

void AddResult(const Json& child, WorkloadResult* result) {
  result->requests += child["requests"].get<uint64_t>();
  for (const auto& [code, count] : child["errors"].items()) result->errors[code] += count.get<uint64_t>();
  result->children_cpu += absl::Nanoseconds(child["cpu_ns"].get<int64_t>());
  result->latency.Merge({.buckets = child["buckets"], .sum_nanos = child["sum_ns"], .max_nanos = child["max_ns"]});
}

// Returns the next line from every child, or the first failure.
absl::StatusOr<std::vector<Json>> ReceiveFromAll(const Children& children) {
  std::vector<LineSocket*> awaited;
  for (const auto& child : children) awaited.push_back(&child->socket());
  std::vector<Json> lines;
  while (!awaited.empty()) {
    LineSocket* const ready = awaited[LineSocket::AwaitAny(awaited)];
    std::erase(awaited, ready);
    const std::optional<std::string> text = ready->Receive();
    if (!text.has_value()) return absl::AbortedError("a load process has died; if memory ran out, lower --conns");
    const Json& line = lines.emplace_back(Json::parse(*text));
    if (line.contains("failure")) return absl::Status(line["code"], line["failure"].get<std::string>());
  }
  return lines;
}

}  // namespace

absl::Status CheckProcesses(const WorkloadOptions& options) {
  if (options.processes == 1) return absl::OkStatus();
  const auto refusal = [&](const auto&... why) {
    return absl::InvalidArgumentError(absl::StrCat("--processes ", options.processes, " ", why...));
  };
  if (options.name != "put" && options.name != "range" && options.name != "txn") {
    return refusal("works with put, range and txn, not with ", options.name);
  }
  if (options.rate > 0) return refusal("does not work with --rate; leave one of the two out");
  if (options.clients < options.processes) return refusal("needs at least as many --clients, not ", options.clients);
  if (options.connections < options.processes)
    return refusal("needs at least as many --conns, not ", options.connections);
  if (options.total != 0 && options.total < static_cast<uint64_t>(options.processes)) {
    return refusal("needs at least as large a --total, not ", options.total);
  }
  return absl::OkStatus();
}

absl::Status RunSplitWorkload(const WorkloadOptions& options, const std::function<void()>& about_to_start,
                              const std::function<void()>& ended, WorkloadResult* result) {
  Children children;
  for (int process = 0; process < options.processes; ++process) {
    const auto body = [&](LineSocket& parent) {
      // Sends the result with invalid UTF-8 replaced, because a server's error text may hold any bytes.
      parent.Send(
          RunChild(OptionsOfChild(options, process), parent).dump(-1, ' ', false, Json::error_handler_t::replace));
    };
    KEEL_ASSIGN_OR_RETURN(children.emplace_back(), ChildProcess::Fork(body));
  }
  KEEL_RETURN_IF_ERROR(ReceiveFromAll(children).status());

  const bool has_warm_up = options.warm_up > absl::ZeroDuration();
  if (!has_warm_up) about_to_start();
  const SteadyTime released = Now();
  for (const auto& child : children) child->socket().Send("");
  KEEL_RETURN_IF_ERROR(ReceiveFromAll(children).status());
  if (has_warm_up) about_to_start();
  KEEL_RETURN_IF_ERROR(ReceiveFromAll(children).status());
  // With a warm-up, each child measures for exactly `duration`, so that is the elapsed time.
  result->elapsed = has_warm_up ? options.duration : absl::FromChrono(Now() - released);
  ended();

  KEEL_ASSIGN_OR_RETURN(const std::vector<Json> results, ReceiveFromAll(children));
  for (const Json& child : results) AddResult(child, result);
  return absl::OkStatus();
}

}  // namespace keel::bench
