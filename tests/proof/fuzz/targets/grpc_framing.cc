// Input: one byte that decides whether gzip is allowed and where reads are split, then the DATA of one HTTP/2 stream.

#include "server/transport/rpc/grpc_framing.h"

#include <algorithm>

#include "base/check.h"
#include "server/transport/net/gzip.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace framing_target {

constexpr size_t kMessageBytesMax = 1000;
constexpr uint8_t kAllowsGzip = 1;

std::string Framed(std::string_view message) {
  return std::string(server::GrpcPrefix(message.size()).view()).append(message);
}

std::string Compressed(std::string_view message) { return WithByte(1, Framed(server::Gzip(message)).substr(1)); }

struct Outcome {
  absl::Status status;
  std::vector<std::string> messages;
  bool is_amid = false;

  bool operator==(const Outcome&) const = default;
};

Outcome Read(const std::vector<std::string_view>& pieces, bool allows_gzip) {
  server::MessageReader reader(kMessageBytesMax);
  if (allows_gzip) reader.ExpectGzip();
  Outcome outcome;
  for (const std::string_view piece : pieces) {
    outcome.status = reader.Take(piece, &outcome.messages);
    KEEL_CHECK_LE(reader.part_bytes(), kMessageBytesMax);
    if (!outcome.status.ok()) break;
  }
  outcome.is_amid = reader.is_amid();
  return outcome;
}

void CheckStatusText(std::string_view text) {
  const std::string encoded = server::PercentEncode(text);
  KEEL_CHECK(std::all_of(encoded.begin(), encoded.end(), [](char c) { return c >= 0x20 && c <= 0x7e; }));
  KEEL_CHECK(server::PercentDecode(encoded) == text);
  KEEL_CHECK_LE(server::PercentDecode(text).size(), text.size());
}

bool Run(std::string_view input) {
  const uint8_t options = TakeByte(&input);
  const bool allows_gzip = (options & kAllowsGzip) != 0;
  const Outcome whole = Read({input}, allows_gzip);
  KEEL_CHECK(Read(Pieces(input, options), allows_gzip) == whole);
  std::string again;
  for (const std::string& message : whole.messages) {
    KEEL_CHECK_LE(message.size(), kMessageBytesMax);
    again += Framed(message);
  }
  if (allows_gzip) {
    // Mutations rarely keep gzip's checksum right, so the input is also sent as a compressed message.
    const Outcome unpacked = Read({Compressed(input)}, true);
    KEEL_CHECK(unpacked.status.ok()
                   ? unpacked.messages == std::vector{std::string(input)}
                   : absl::IsResourceExhausted(unpacked.status) && input.size() > kMessageBytesMax / 2);
  } else {
    KEEL_CHECK(input.starts_with(again));
    KEEL_CHECK_EQ(whole.is_amid, again.size() < input.size());
  }
  CheckStatusText(input);
  return whole.status.ok();
}

std::vector<std::string> Seeds() {
  return {
      WithByte(0, Framed("first") + Framed("") + Framed("100% of a\nstatus text")),
      WithByte(2, Framed(std::string(kMessageBytesMax, 'x'))),
      WithByte(kAllowsGzip, Compressed("packed") + Framed("plain") + Compressed(std::string(kMessageBytesMax, 'y')))};
}

}  // namespace framing_target

Target GrpcFramingTarget() { return {"grpc_framing", &framing_target::Seeds, &framing_target::Run}; }

}  // namespace keel::fuzz
