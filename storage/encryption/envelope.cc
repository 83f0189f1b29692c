#include "storage/encryption/envelope.h"

#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "base/string_view.h"

namespace keel::storage {
namespace {

constexpr uint32_t kEnvelopeFormat = 1;
constexpr size_t kKeyIdAt = kEnvelopeMagic.size() + sizeof kEnvelopeFormat;
constexpr size_t kWrappedKeyAt = kKeyIdAt + kKeyIdBytes;
constexpr size_t kEnvelopeCrcAt = kWrappedKeyAt + kWrappedKeyBytes;
constexpr size_t kSpareKeyAt = kEnvelopeBytes - kWrappedKeyBytes;

absl::Status DamagedEnvelope(const std::string& path) {
  return absl::DataLossError(absl::StrCat(path, ": the block that holds its data key is damaged"));
}

}  // namespace

std::string EncodeEnvelope(const MasterKey& master, const DataKey& key) {
  std::string bytes(kEnvelopeMagic);
  AppendLittleEndian32(kEnvelopeFormat, &bytes);
  bytes += absl::HexStringToBytes(master.id());
  bytes += master.Wrap(key);
  AppendLittleEndian32(Crc32c(bytes), &bytes);
  bytes.resize(kSpareKeyAt);
  return bytes + bytes.substr(kWrappedKeyAt, kWrappedKeyBytes);
}

absl::StatusOr<std::string> KeyIdOf(const std::string& path, std::string_view head) {
  // A file whose magic is damaged counts as plain, and then fails the checks of its own format.
  if (!head.starts_with(kEnvelopeMagic)) return std::string();
  if (head.size() < kEnvelopeBytes ||
      Crc32c(head.substr(0, kEnvelopeCrcAt)) != ReadLittleEndian32(head.data() + kEnvelopeCrcAt)) {
    return DamagedEnvelope(path);
  }
  if (const uint32_t format = ReadLittleEndian32(head.data() + kEnvelopeMagic.size()); format != kEnvelopeFormat) {
    return absl::FailedPreconditionError(absl::StrCat(path, " has encryption format ", format, ", this version knows ",
                                                      kEnvelopeFormat, "; run a newer one"));
  }
  return absl::BytesToHexString(ToAbsl(head.substr(kKeyIdAt, kKeyIdBytes)));
}

absl::StatusOr<std::optional<DataKey>> OpenEnvelope(const std::string& path, std::string_view head,
                                                    const Keyring& keys) {
  KEEL_ASSIGN_OR_RETURN(const std::string id, KeyIdOf(path, head));
  if (id.empty()) return std::nullopt;
  const MasterKey* const master = keys.Find(id);
  if (master == nullptr) return MissingKeyError(path, id, keys);
  std::optional<DataKey> key = master->Unwrap(head.substr(kWrappedKeyAt, kWrappedKeyBytes));
  if (!key.has_value()) return DamagedEnvelope(path);
  return key;
}

std::optional<DataKey> SalvageDataKey(std::string_view head, const Keyring& keys) {
  if (head.size() < kEnvelopeBytes) return std::nullopt;
  std::vector<MasterKey> masters = keys.old;
  if (keys.current.has_value()) masters.push_back(*keys.current);
  for (const MasterKey& master : masters) {
    for (const size_t at : {kWrappedKeyAt, kSpareKeyAt}) {
      if (std::optional<DataKey> key = master.Unwrap(head.substr(at, kWrappedKeyBytes)); key.has_value()) return key;
    }
  }
  return std::nullopt;
}

absl::Status MissingKeyError(const std::string& path, const std::string& id, const Keyring& keys) {
  std::string given = keys.current_id();
  for (const MasterKey& key : keys.old) absl::StrAppend(&given, given.empty() ? "" : " and ", key.id());
  return absl::FailedPreconditionError(absl::StrCat(
      path, kMissingKeyText, id, ", but the member was given ", given.empty() ? "no key" : given,
      "; pass the right key with --encryption-key-file or --encryption-key-command, or with --encryption-old-key-file "
      "if you are changing keys (docs/encryption.md)"));
}

}  // namespace keel::storage
