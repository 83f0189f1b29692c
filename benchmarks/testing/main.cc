// keel-measure testing KEELD: how long a test waits for a LocalMember and its first write.

#include <algorithm>
#include <iostream>
#include <vector>

#include "base/clock.h"
#include "base/status_macros.h"
#include "benchmarks/measure/commands.h"
#include "keel/testing.h"

namespace keel::bench::testing_command {
namespace {

constexpr int kStarts = 20;

absl::Status MeasureStarts(const char* keeld) {
  std::vector<absl::Duration> times;
  for (int i = 0; i < kStarts; ++i) {
    const absl::Time begin = Clock::Real().Now();
    KEEL_ASSIGN_OR_RETURN(const auto member, testing::LocalMember::Start({.keeld = keeld}));
    KEEL_ASSIGN_OR_RETURN(const auto client, member->Connect());
    KEEL_RETURN_IF_ERROR(client->kv().Put("key", "value").status());
    times.push_back(absl::Ceil(Clock::Real().Now() - begin, absl::Milliseconds(1)));
  }
  std::ranges::sort(times);
  std::cout << "start and first put: median " << times[kStarts / 2] << ", worst of " << kStarts << " " << times.back()
            << "\n";
  return absl::OkStatus();
}

}  // namespace

int Main(int argc, char** argv) {
  if (argc != 2 || argv[1][0] == '-') {
    std::cout << "Usage: keel-measure testing KEELD\n";
    return argc == 2 && std::string_view(argv[1]) == "--help" ? 0 : 2;
  }
  const absl::Status status = MeasureStarts(argv[1]);
  if (!status.ok()) std::cerr << status << "\n";
  return status.ok() ? 0 : 1;
}

}  // namespace keel::bench::testing_command
