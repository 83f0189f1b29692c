#pragma once

// Encrypts and decrypts streams in the age format, version 1 (https://c2sp.org/age). After an error, an encryptor or
// decryptor must not be used again.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "server/upkeep/archive/age/keys.h"
#include "server/upkeep/archive/chunk_sink.h"

namespace keel::server::archive::age {

// A copy of an encryptor repeats its key and nonces, so the output of only one of them may leave the process.
class Encryptor {
 public:
  static absl::StatusOr<Encryptor> Create(const std::vector<Recipient>& recipients);

  absl::Status Append(std::string_view plain, ChunkSink sink);
  absl::Status Finish(ChunkSink sink) { return Flush(/*is_last=*/true, sink); }

 private:
  Encryptor() = default;
  absl::Status Flush(bool is_last, ChunkSink sink);

  std::string header_;  // Goes out before the first chunk.
  std::string key_;
  std::string pending_;
  uint64_t chunks_ = 0;
};

// Passes on only authenticated bytes, but only Finish() shows that they are complete.
//   kInvalidArgument   the stream is not in the age format
//   kPermissionDenied  no identity fits
//   kDataLoss          the stream was changed or cut
class Decryptor {
 public:
  explicit Decryptor(std::vector<Identity> identities) : identities_(std::move(identities)) {}

  absl::Status Append(std::string_view bytes, ChunkSink sink);
  absl::Status Finish(ChunkSink sink);

 private:
  absl::Status TakeHeaderIfComplete();
  absl::Status Flush(bool is_last, ChunkSink sink);

  const std::vector<Identity> identities_;
  std::string key_;  // Empty until the header has been read.
  std::string pending_;
  uint64_t offset_ = 0;  // The position of `pending_` in the stream.
  uint64_t chunks_ = 0;
};

}  // namespace keel::server::archive::age
