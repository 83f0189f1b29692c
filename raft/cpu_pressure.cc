#include "raft/cpu_pressure.h"

#include <cstdint>
#include <fstream>
#include <string_view>

#include "absl/strings/numbers.h"

namespace keel::raft {
namespace {

// Of the time in which some task waits for a processor. One client that keeps two processors half busy stays below.
constexpr double kHighShare = 0.4;

// The first line is "some avg10=0.01 avg60=0.80 avg300=0.64 total=2616103279", in microseconds.
std::optional<absl::Duration> ReadStalled(const std::string& path) {
  constexpr std::string_view kTotal = "total=";
  std::ifstream file(path);
  std::string line;
  if (!std::getline(file, line) || !line.starts_with("some ")) return std::nullopt;
  const size_t at = line.find(kTotal);
  int64_t micros = 0;
  if (at == std::string::npos || !absl::SimpleAtoi(line.substr(at + kTotal.size()), &micros)) return std::nullopt;
  return absl::Microseconds(micros);
}

}  // namespace

bool CpuPressure::IsHigh(absl::Time now) {
  const std::optional<absl::Duration> before = std::exchange(stalled_, ReadStalled(path_));
  const absl::Duration elapsed = now - std::exchange(read_at_, now);
  return before.has_value() && stalled_.has_value() && *stalled_ - *before > elapsed * kHighShare;
}

}  // namespace keel::raft
