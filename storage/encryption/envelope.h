#pragma once

// The envelope is the first block of an encrypted file, and holds the file's wrapped data key. storage/README.md has
// the format. These functions do no I/O, and use `path` only in errors.

#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "storage/encryption/keyring.h"

namespace keel::storage {

inline constexpr std::string_view kEnvelopeMagic = "KEEL-ENC";
// The envelope fills a block, so that the content stays aligned for direct I/O.
inline constexpr size_t kEnvelopeBytes = 4096;
// MissingKeyError() contains this text, by which it is recognised inside an error of RocksDB's.
inline constexpr char kMissingKeyText[] = " is encrypted with the key ";

std::string EncodeEnvelope(const MasterKey& master, const DataKey& key);

// Returns the id of the master key of a file that begins with `head`, or an empty id if the file is plain. Fails with
// kDataLoss if the envelope is damaged or cut, and with kFailedPrecondition for a newer format.
absl::StatusOr<std::string> KeyIdOf(const std::string& path, std::string_view head);
// Returns the data key of such a file, or nullopt if it is plain. Fails like KeyIdOf(), or with MissingKeyError().
absl::StatusOr<std::optional<DataKey>> OpenEnvelope(const std::string& path, std::string_view head,
                                                    const Keyring& keys);
// Returns the bytes where `head` would have its wrapped data key, whatever else is damaged. They are empty if it is
// cut.
std::string_view WrappedKeyOf(std::string_view head);
// Returns nullopt unless one of `keys` has wrapped these bytes. The key wrap proves that the result is right.
std::optional<DataKey> SalvageDataKey(std::string_view wrapped, const Keyring& keys);

// The code is kFailedPrecondition, so that a wrong key never starts a repair.
absl::Status MissingKeyError(const std::string& path, const std::string& id, const Keyring& keys);

}  // namespace keel::storage
