#include "storage/encryption/envelope.h"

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
  bytes.resize(kEnvelopeBytes);
  return bytes;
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
  std::optional<DataKey> key = master->Unwrap(WrappedKeyOf(head));
  if (!key.has_value()) return DamagedEnvelope(path);
  return key;
}

std::string_view WrappedKeyOf(std::string_view head) {
  return head.size() < kEnvelopeBytes ? std::string_view() : head.substr(kWrappedKeyAt, kWrappedKeyBytes);
}

std::optional<DataKey> SalvageDataKey(std::string_view wrapped, const Keyring& keys) {
  if (wrapped.size() != kWrappedKeyBytes) return std::nullopt;
  for (const MasterKey& master : keys.old) {
    if (std::optional<DataKey> key = master.Unwrap(wrapped); key.has_value()) return key;
  }
  return keys.current.has_value() ? keys.current->Unwrap(wrapped) : std::nullopt;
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
