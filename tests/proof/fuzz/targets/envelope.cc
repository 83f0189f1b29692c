// Input: the start of an encrypted file, without its padding. The same bytes also serve as a key file.

#include "storage/encryption/envelope.h"

#include "absl/strings/escaping.h"
#include "base/check.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace envelope_target {

constexpr char kKeyText[] = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=\n";
constexpr size_t kUnpaddedBytes = 64;

bool Run(std::string_view input) {
  const storage::MasterKey master = storage::MasterKey::Parse(kKeyText).value();
  storage::OpenEnvelope("file", input, {.current = master}).IgnoreError();
  std::string head(input);
  head.resize(storage::kEnvelopeBytes);
  const std::optional<storage::DataKey> key =
      storage::OpenEnvelope("file", head, {.current = master}).value_or(std::nullopt);
  if (!key.has_value()) return storage::MasterKey::Parse(input).ok();
  KEEL_CHECK(storage::EncodeEnvelope(master, *key).starts_with(head.substr(0, kUnpaddedBytes)));
  return true;
}

std::vector<std::string> Seeds() {
  return {kKeyText, std::string(31, '\1') + "k",
          absl::HexStringToBytes("4b45454c2d454e430100000021909e339eaef9e6"
                                 "28c9f404c4b810f4cbccb35cfb87f8263f5786e2d80ed326cbc7f0e71a99f43bfb988b9b7a02dd21"
                                 "51ba650d")};
}

}  // namespace envelope_target

Target EnvelopeTarget() { return {"envelope", &envelope_target::Seeds, &envelope_target::Run}; }

}  // namespace keel::fuzz
