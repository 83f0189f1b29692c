// No module may wait or measure time by the wall clock, which can be set. This test checks the sources, because the
// forbidden functions look just like the right ones.

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/support/paths.h"

namespace keel {
namespace {

// Use AwaitFor(), Notification::WaitFor(), Clock::Real(), GrpcDeadlineIn() or boost::asio::steady_timer instead.
constexpr const char* kForbidden[] = {
    "AwaitWithTimeout(",
    "AwaitWithDeadline(",
    "LockWhenWithTimeout(",
    "LockWhenWithDeadline(",
    "WaitWithTimeout(",
    "WaitWithDeadline(",
    "WaitForNotificationWithTimeout(",
    "WaitForNotificationWithDeadline(",
    "system_clock",
    "high_resolution_clock",
    "system_timer",
    "deadline_timer",
    "CLOCK_REALTIME",
    "gettimeofday(",
    "pthread_cond_timedwait(",
    "sem_timedwait(",
};

// These files need the time of day: for logs, headers, metrics, output, ids and certificates, or to convert an
// application's deadline.
const std::set<std::string>& TellTimeOfDay() {
  static const auto& files = *new std::set<std::string>{
      "base/log.cc",
      "certificate/authority.cc",
      "client/src/cached_prefix.cc",
      "client/src/config_watcher.cc",
      "client/src/deadline.h",
      "client/src/list_watcher.cc",
      "client/src/watch_stream.cc",
      "server/upkeep/archive/archiver.cc",
      "server/upkeep/archive/branches.h",  // A branch that ends in the future has had a wrong clock.
      "server/upkeep/archive/s3/session.cc",
      "server/store/auth/audit_log.cc",
      "server/store/auth/tokens.h",
      "server/store/handlers/history_handlers.cc",
      "server/layers/config/console_routes.cc",
      "server/layers/config/rollout_keeper.cc",
      "server/frontend/ops/cluster_sampler.cc",
      "server/frontend/ops/sample_service.cc",
      "server/layers/zookeeper/port/port.cc",
      "server/layers/zookeeper/node_sweeper.cc",
      "server/transport/http/http_connection.cc",
      "server/cluster/membership/member_changer.cc",
      "server/cluster/peer/live_ancestry.cc",  // The beginning of a term is compared with the times in the archive.
      "server/frontend/ops/metrics/metrics.cc",
      "server/transport/net/self_signed.cc",
      "server/transport/net/tls_context.cc",
      "server/transport/net/tls_source.cc",
      "server/member/joining/first_state.cc",  // The time of day shows whether an archive still grows.
      "server/member/joining/join_file.cc",
      "server/member/member_tls.cc",
      "server/member/repair/repairer.cc",
      "server/member/start/archive_audit.cc",  // A pause is compared with the times in the archive.
      "server/member/start/archived_run.cc",   // Files from the future show a wrong clock.
      "server/member/start/found_data.cc",     // The time of a start is compared with those in the archive.
      "server/member/start/inquiry.cc",
      "server/member/start/lookout.cc",  // Two sides compare since when they serve.
      "server/member/start/rollback_keeper.cc",
      "server/layers/zookeeper/objects.cc",
      "server/upkeep/scrubber.cc",
      "server/transport/rpc/http_exchange.cc",
      "server/frontend/etcd/trace/trace_exporter.cc",
  };
  return files;
}

// Returns a text such as "line 7: deadline_timer" for each use of the wall clock outside comments.
std::vector<std::string> FindUses(std::istream& source, bool may_tell_time_of_day) {
  std::vector<std::string> uses;
  std::string line;
  for (int number = 1; std::getline(source, line); ++number) {
    const std::string code = line.substr(0, line.find("//"));
    const auto look_for = [&](const char* word) {
      if (code.find(word) != std::string::npos) uses.push_back(absl::StrCat("line ", number, ": ", word));
    };
    for (const char* word : kForbidden) look_for(word);
    if (!may_tell_time_of_day) look_for("absl::Now(");
  }
  return uses;
}

TEST(WallClockUsesTest, AreFoundInCodeAndNotInComments) {
  const std::string source = R"(
    // Not mu_.AwaitWithTimeout(), which waits by the wall clock.
    if (mu_.AwaitWithTimeout(absl::Condition(&stopping_), pause)) return;
    context.set_deadline(std::chrono::system_clock::now() + timeout);
    const absl::Time begin = absl::Now();)";
  std::istringstream all(source);
  EXPECT_EQ(FindUses(all, /*may_tell_time_of_day=*/false),
            (std::vector<std::string>{"line 3: AwaitWithTimeout(", "line 4: system_clock", "line 5: absl::Now("}));
  std::istringstream again(source);
  EXPECT_EQ(FindUses(again, /*may_tell_time_of_day=*/true).size(), 2u);
}

TEST(WallClockUsesTest, ThereAreNoneInTheRooms) {
  const std::filesystem::path root = SourcePath();
  for (const char* room : {"base", "certificate", "raft", "storage", "server", "client/src"}) {
    int sources = 0;
    for (const auto& entry : std::filesystem::recursive_directory_iterator(root / room)) {
      if (entry.path().extension() != ".cc" && entry.path().extension() != ".h") continue;
      ++sources;
      std::ifstream source(entry.path());
      const std::string name = entry.path().lexically_relative(root).string();
      for (const std::string& use : FindUses(source, TellTimeOfDay().contains(name))) {
        ADD_FAILURE() << name << ", " << use << " goes by the wall clock; see base/timed_wait.h";
      }
    }
    EXPECT_GT(sources, 10) << room;
  }
}

}  // namespace
}  // namespace keel
