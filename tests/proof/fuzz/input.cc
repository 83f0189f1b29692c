#include "tests/proof/fuzz/input.h"

#include <cstring>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/random.h"
#include "base/string_view.h"

namespace keel::fuzz {
namespace {

constexpr char kRecordSeparator[] = "<|>";

}  // namespace

uint8_t TakeByte(std::string_view* input) {
  if (input->empty()) return 0;
  const auto byte = static_cast<uint8_t>(input->front());
  input->remove_prefix(1);
  return byte;
}

std::string WithByte(uint8_t first, std::string_view rest) {
  return std::string(1, static_cast<char>(first)).append(rest);
}

std::vector<std::string> SplitRecords(std::string_view input) {
  return absl::StrSplit(ToAbsl(input), kRecordSeparator);
}

std::string JoinRecords(const std::vector<std::string>& records) { return absl::StrJoin(records, kRecordSeparator); }

std::vector<std::string_view> Pieces(std::string_view bytes, uint64_t seed) {
  Random random(seed);
  const size_t long_piece_max = 1 + bytes.size() / 4;
  std::vector<std::string_view> pieces;
  while (!bytes.empty()) {
    pieces.push_back(bytes.substr(0, 1 + random.Below(random.Chance(0.6) ? 4 : long_piece_max)));
    bytes.remove_prefix(pieces.back().size());
  }
  return pieces;
}

void Overwrite32(std::string* bytes, size_t at, uint32_t value) {
  KEEL_CHECK_LE(at + sizeof value, bytes->size());
  std::memcpy(bytes->data() + at, &value, sizeof value);
}

void Overwrite64(std::string* bytes, size_t at, uint64_t value) {
  KEEL_CHECK_LE(at + sizeof value, bytes->size());
  std::memcpy(bytes->data() + at, &value, sizeof value);
}

}  // namespace keel::fuzz
