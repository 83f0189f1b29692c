// Input: one byte that decides where reads are split, then a text that is read as an age file and as an identity file.

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/age/stream.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace age_target {

namespace age = server::archive::age;

// This key is the example in age's specification.
constexpr char kSecretKey[] = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";

// Returns a file that the `age` program wrote. A new one would have a random key, and a finding could not be replayed.
std::string ValidFile() {
  std::string file;
  KEEL_CHECK(absl::Base64Unescape(
      "YWdlLWVuY3J5cHRpb24ub3JnL3YxCi0+IFgyNTUxOSBKMTVleC9mWERWaFYwaWZEbjNlNS9oZUxVcWFmQlI4Q1hlWGdCUi8ybFdZ"
      "CnhsZUE1ZmdXOUZjeUNGaDFTOGwzZGZYN2N5OVN0UXBZczdEcHRXcGxLYjAKLS0tIHVVV3hsVCtPUWI5cG5kd09iZ29SN3J2K2NU"
      "NmM1WmU2WEQvaFZMTVBpMWcKp0GwsBiH8n2SFQQ7DpqtGd/BonO91J9IMICNiYbPrYL36f+XtA==",
      &file));
  return file;
}

absl::StatusOr<std::string> Decrypt(const std::vector<std::string_view>& pieces) {
  static const auto& identities = *new std::vector(*age::ParseIdentities(kSecretKey));
  age::Decryptor decryptor(identities);
  std::string plain;
  const auto sink = server::archive::AppendTo(&plain);
  for (const std::string_view piece : pieces) KEEL_RETURN_IF_ERROR(decryptor.Append(piece, sink));
  KEEL_RETURN_IF_ERROR(decryptor.Finish(sink));
  return plain;
}

bool Run(std::string_view input) {
  const uint8_t seed = TakeByte(&input);
  const absl::StatusOr<std::string> whole = Decrypt({input});
  KEEL_CHECK(Decrypt(Pieces(input, seed)) == whole);
  KEEL_CHECK_EQ(whole.ok(), input == ValidFile());
  return whole.ok() || age::ParseIdentities(input).ok();
}

std::vector<std::string> Seeds() {
  return {WithByte(1, ValidFile()), WithByte(2, std::string(kSecretKey) + "\r\n\n" + std::string(100, '#'))};
}

}  // namespace age_target

Target AgeFileTarget() { return {"age_file", &age_target::Seeds, &age_target::Run}; }

}  // namespace keel::fuzz
