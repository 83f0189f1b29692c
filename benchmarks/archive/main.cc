// keel-measure archive: measures how much archiving slows puts, and how long a restore takes.
//
//   keel-measure archive build/release/tools/keeld/keeld --rounds 5 --seconds 10

#include <signal.h>
#include <sys/resource.h>

#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "benchmarks/measure/commands.h"
#include "benchmarks/rounds/rounds.h"
#include "keel/client.h"
#include "tools/local_cluster/metric.h"

namespace keel::bench::archive_command {
namespace {

std::string KeelctlOfThisBuild() {
  return std::filesystem::read_symlink("/proc/self/exe").parent_path() / "../../tools/keelctl/keelctl";
}

struct ArchiveBenchOptions {
  std::string only;
  uint64_t keys = 1'000'000;
};

absl::Duration CpuOfEndedChildren() {
  rusage usage{};
  getrusage(RUSAGE_CHILDREN, &usage);
  return absl::DurationFromTimeval(usage.ru_utime) + absl::DurationFromTimeval(usage.ru_stime);
}

class ArchiveMeasurement : Rounds {
 public:
  ArchiveMeasurement(const RoundOptions& options, const ArchiveBenchOptions& own, const std::string& dir)
      : Rounds(options, dir), options_(options), own_(own), archive_(dir + "/archive"), restored_(dir + "/restored") {}

  absl::Status Run() {
    for (const std::string& server : options_.servers) {
      if (own_.only != "restore") KEEL_RETURN_IF_ERROR(MeasurePuts(server));
      if (own_.only != "puts") KEEL_RETURN_IF_ERROR(MeasureRestores(server));
    }
    return absl::OkStatus();
  }

 private:
  // Restarts the first `members` members with archiving turned on.
  absl::Status StartArchiving(Cluster& cluster, int members) {
    for (int i = 0; i < members; ++i) {
      cluster.members.Signal(i, SIGTERM);
      cluster.members.process(i).Wait(absl::Minutes(1));
      cluster.members.SetFlags(i, {"--archive-dir=" + archive_});
      KEEL_RETURN_IF_ERROR(cluster.members.Start(i));
    }
    return AwaitArchived(cluster, members);
  }

  static absl::Status AwaitArchived(const Cluster& cluster, int members) {
    const absl::Time deadline = Clock::Real().Now() + absl::Minutes(5);
    for (int i = 0; i < members; ++i) {
      while (tools::ReadMetric(cluster.members.endpoint(i), "keel_archive_lag_seconds").value_or(1) > 0) {
        if (Clock::Real().Now() > deadline) return absl::DeadlineExceededError("the archive does not catch up");
        absl::SleepFor(absl::Milliseconds(100));
      }
    }
    return absl::OkStatus();
  }

  // Measures puts with 0, 1 and 3 archiving members. Each run gets a new cluster, so that all start with the same data.
  absl::Status MeasurePuts(const std::string& server) {
    for (int round = 0; round < options_.rounds; ++round) {
      for (const int archiving : {round % 2 == 0 ? 0 : 3, 1, round % 2 == 0 ? 3 : 0}) {
        KEEL_ASSIGN_OR_RETURN(Cluster cluster, Start(server, /*members=*/3, /*tls=*/false));
        KEEL_RETURN_IF_ERROR(StartArchiving(cluster, archiving));
        KEEL_RETURN_IF_ERROR(Throughput(cluster, LoadOf(cluster), absl::StrCat(archiving, " of 3 archive")));
        Remove(cluster);
      }
    }
    Print();
    return absl::OkStatus();
  }

  absl::Status MeasureRestores(const std::string& server) {
    KEEL_ASSIGN_OR_RETURN(Cluster cluster, Start(server, /*members=*/1, /*tls=*/false));
    WorkloadOptions load = LoadOf(cluster);
    load.clients = 1000;
    load.duration = absl::InfiniteDuration();
    load.total = load.key_space = own_.keys;
    load.sequential = true;
    KEEL_RETURN_IF_ERROR(Load(cluster, load).status());
    KEEL_RETURN_IF_ERROR(StartArchiving(cluster, 1));
    load.sequential = false;
    KEEL_RETURN_IF_ERROR(Load(cluster, load).status());
    KEEL_ASSIGN_OR_RETURN(const auto client, Client::Create({.endpoints = load.endpoints}));
    KEEL_RETURN_IF_ERROR(client->kv().Put("mistake", "v").status());
    KEEL_RETURN_IF_ERROR(client->kv().Delete("mistake").status());
    KEEL_RETURN_IF_ERROR(AwaitArchived(cluster, 1));
    cluster.members.Kill(0);
    for (int round = 0; round < options_.rounds; ++round) {
      KEEL_RETURN_IF_ERROR(TimeRestore(cluster, "to the end", {}));
      KEEL_RETURN_IF_ERROR(TimeRestore(cluster, "to before a delete", {"--to-before-delete=mistake"}));
    }
    Print();
    Remove(cluster);
    return absl::OkStatus();
  }

  absl::Status TimeRestore(const Cluster& cluster, const char* what, std::vector<std::string> argv) {
    argv.insert(argv.begin(), {KeelctlOfThisBuild(), "restore", "--from=" + archive_, "--data-dir=" + restored_});
    const absl::Time begin = Clock::Real().Now();
    const absl::Duration cpu_before = CpuOfEndedChildren();
    KEEL_ASSIGN_OR_RETURN(const tools::CommandResult result, tools::RunCommand({.argv = argv}, absl::Minutes(30)));
    if (result.exit_code != 0) return absl::InternalError(result.err);
    Add(cluster, absl::StrCat("restore ", what, ", s"), absl::ToDoubleSeconds(Clock::Real().Now() - begin));
    Add(cluster, absl::StrCat("restore ", what, ", CPU s"), absl::ToDoubleSeconds(CpuOfEndedChildren() - cpu_before));
    std::filesystem::remove_all(restored_);
    return absl::OkStatus();
  }

  void Remove(Cluster& cluster) {
    for (int i = 0; i < cluster.members.size(); ++i) {
      cluster.members.Kill(i);
      std::filesystem::remove_all(cluster.members.data_dir(i));
    }
    std::filesystem::remove_all(archive_);
  }

  const RoundOptions& options_;
  const ArchiveBenchOptions& own_;
  const std::string archive_;
  const std::string restored_;
};

}  // namespace

int Main(int argc, char** argv) {
  RoundOptions options{.seconds = 10};
  ArchiveBenchOptions own;
  CLI::App app("Says what archiving costs puts, and how long a restore takes.");
  app.add_option("--only", own.only, "one of the two measurements")->check(CLI::IsMember({"puts", "restore"}));
  app.add_option("--keys", own.keys, "in the base, and changes after it")
      ->check(CLI::PositiveNumber)
      ->capture_default_str();
  return RunRounds(app, argc, argv, options,
                   [&](const std::string& dir) { return ArchiveMeasurement(options, own, dir).Run(); });
}

}  // namespace keel::bench::archive_command
