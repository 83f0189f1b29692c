// keel-measure export: how long a member takes to send a snapshot in Keel's format and in etcd's.
//
//   keel-measure export build/release/tools/keeld/keeld --keys 1000000 --value-size 256

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "benchmarks/keel_bench/server_usage.h"
#include "benchmarks/measure/commands.h"
#include "benchmarks/rounds/rounds.h"
#include "keel/client.h"

namespace keel::bench::export_command {
namespace {

struct StateSize {
  int64_t keys = 1'000'000;
  size_t value_bytes = 256;
};

class SnapshotComparison : Rounds {
 public:
  SnapshotComparison(const RoundOptions& options, StateSize size, const std::string& dir)
      : Rounds(options, dir), options_(options), size_(size) {}

  absl::Status Run() {
    for (const std::string& server : options_.servers) {
      KEEL_ASSIGN_OR_RETURN(Cluster cluster, Start(server, 1, /*tls=*/false));
      KEEL_ASSIGN_OR_RETURN(const auto client,
                            Client::Create({.endpoints = {cluster.members.endpoint(0)}, .timeout = absl::Minutes(1)}));
      KEEL_RETURN_IF_ERROR(Fill(*client));
      // Takes an unmeasured snapshot first, which flushes what Fill() has written.
      KEEL_RETURN_IF_ERROR(client->maintenance().SaveSnapshot("", kNowhere).status());
      for (int round = 0; round < options_.rounds; ++round) {
        KEEL_ASSIGN_OR_RETURN(const absl::Duration keel, Save(cluster, *client, "Keel's", &Maintenance::SaveSnapshot));
        KEEL_ASSIGN_OR_RETURN(const absl::Duration etcd,
                              Save(cluster, *client, "etcd's", &Maintenance::SaveEtcdSnapshot));
        Add(cluster, "speed of etcd's format, % of Keel's", 100 * absl::FDivDuration(keel, etcd));
      }
      Print();
    }
    return absl::OkStatus();
  }

 private:
  // Snapshots are discarded, so the time includes the client's checksum but no disk write.
  static constexpr char kNowhere[] = "/dev/null";

  absl::Status Fill(Client& client) const {
    const auto per_txn = std::clamp<int64_t>(static_cast<int64_t>(1'000'000 / (size_.value_bytes + 64)), 1, 100);
    const std::string value(size_.value_bytes, 'v');
    for (int64_t key = 0; key < size_.keys;) {
      Txn txn;
      for (const int64_t end = std::min(key + per_txn, size_.keys); key < end; ++key) {
        txn.Then(Put(absl::StrFormat("/bench/%024d", key), value));
      }
      KEEL_RETURN_IF_ERROR(client.kv().Commit(txn).status());
    }
    return absl::OkStatus();
  }

  absl::StatusOr<absl::Duration> Save(Cluster& cluster, Client& client, const std::string& format,
                                      decltype(&Maintenance::SaveSnapshot) save) {
    KEEL_ASSIGN_OR_RETURN(const ServerUsage before, ReadServerUsage(cluster.pids()));
    absl::StatusOr<ServerUsage> halfway = absl::UnknownError("the snapshot had no second half");
    const auto look_halfway = [&](uint64_t received, uint64_t remaining) {
      if (!halfway.ok() && received >= remaining) halfway = ReadServerUsage(cluster.pids());
    };
    const absl::Time start = Clock::Real().Now();
    KEEL_ASSIGN_OR_RETURN(const SavedSnapshot saved, (client.maintenance().*save)("", kNowhere, look_halfway, {}));
    const absl::Duration took = Clock::Real().Now() - start;
    KEEL_ASSIGN_OR_RETURN(const ServerUsage after, ReadServerUsage(cluster.pids()));
    KEEL_RETURN_IF_ERROR(halfway.status());
    if (saved.is_etcd_database != (save == &Maintenance::SaveEtcdSnapshot)) {
      return absl::FailedPreconditionError(absl::StrCat(cluster.server, " does not send ", format, " format"));
    }
    Add(cluster, absl::StrCat(format, " format, ms"), absl::ToDoubleMilliseconds(took));
    Add(cluster, absl::StrCat(format, " format, server CPU, ms"), absl::ToDoubleMilliseconds(after.cpu - before.cpu));
    Add(cluster, absl::StrCat(format, " format, MB"), static_cast<double>(saved.bytes) / 1e6);
    Add(cluster, absl::StrCat(format, " format, more server memory halfway, MB"),
        static_cast<double>(halfway->rss_bytes - before.rss_bytes) / 1e6);
    return took;
  }

  const RoundOptions& options_;
  const StateSize size_;
};

}  // namespace

int Main(int argc, char** argv) {
  RoundOptions options;
  StateSize size;
  CLI::App app("Says how long a snapshot takes in Keel's format and in etcd's.");
  app.add_option("--keys", size.keys, "keys of 31 bytes")->check(CLI::PositiveNumber)->capture_default_str();
  app.add_option("--value-size", size.value_bytes, "bytes of a value")->capture_default_str();
  return RunRounds(app, argc, argv, options,
                   [&](const std::string& dir) { return SnapshotComparison(options, size, dir).Run(); });
}

}  // namespace keel::bench::export_command
