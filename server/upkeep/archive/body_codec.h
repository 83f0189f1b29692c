#pragma once

// Encodes and decodes the body of an archive file, without I/O.
//
// An encrypted file keeps a readable outer header, so that a member can apply retention to what it cannot read. That
// header has no hashes of the state, with which a guessed value could be confirmed. The complete inner header is
// encrypted with the body, and authenticates the outer one.

#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "server/upkeep/archive/age/stream.h"
#include "server/upkeep/archive/format.h"

namespace keel::server::archive {

// A copy produces the same bytes again; age::Encryptor says when that is safe.
class BodyEncoder {
 public:
  // Without recipients, the body stays as it is.
  static absl::StatusOr<BodyEncoder> Create(FileHeader header, const std::vector<age::Recipient>& recipients);

  absl::Status Append(std::string_view plain, ChunkSink sink);
  absl::Status Finish(ChunkSink sink);
  // Returns the header to store. It has the size and checksum of what the sinks have received so far.
  const FileHeader& header() const { return header_; }

 private:
  BodyEncoder() = default;
  absl::Status Emit(std::string_view stored, ChunkSink sink);

  FileHeader header_;
  std::optional<age::Encryptor> encryptor_;
  std::string inner_header_;  // It is emptied when it goes to the encryptor.
};

// Replaces a whole plain file and its header by their encrypted forms.
absl::Status EncryptFile(const std::vector<age::Recipient>& recipients, FileHeader* header, std::string* file);

// Returns kPermissionDenied if no identity fits, and kDataLoss if the body or the outer header was changed.
class BodyDecryptor {
 public:
  BodyDecryptor(FileHeader outer, std::vector<age::Identity> identities)
      : outer_(std::move(outer)), decryptor_(std::move(identities)) {}

  absl::Status Append(std::string_view stored, ChunkSink sink);
  // Returns the inner header.
  absl::StatusOr<FileHeader> Finish(ChunkSink sink);

 private:
  absl::Status Emit(std::string_view plain, ChunkSink sink);

  const FileHeader outer_;
  age::Decryptor decryptor_;
  FileHeader inner_;
  bool has_inner_ = false;
};

}  // namespace keel::server::archive
