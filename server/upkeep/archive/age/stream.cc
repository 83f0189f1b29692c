#include "server/upkeep/archive/age/stream.h"

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/age/header.h"
#include "server/upkeep/archive/age/primitives.h"

namespace keel::server::archive::age {
namespace {

constexpr size_t kPlainChunkBytes = 64u << 10;
constexpr size_t kSealedChunkBytes = kPlainChunkBytes + kTagBytes;
constexpr size_t kSaltBytes = 16;

// The nonce is the chunk's big-endian number, followed by a byte that marks the last chunk.
std::string ChunkNonce(uint64_t number, bool is_last) {
  std::string nonce(kNonceBytes, '\0');
  for (size_t i = 0; i < sizeof(number); ++i) nonce[kNonceBytes - 2 - i] = static_cast<char>(number >> (8 * i));
  nonce.back() = is_last ? 1 : 0;
  return nonce;
}

// Moves bytes from the front of `from` until `buffer` has `size` of them.
void FillUp(std::string* buffer, size_t size, std::string_view* from) {
  const std::string_view taken = from->substr(0, size - buffer->size());
  buffer->append(taken);
  from->remove_prefix(taken.size());
}

}  // namespace

absl::StatusOr<Encryptor> Encryptor::Create(const std::vector<Recipient>& recipients) {
  KEEL_ASSIGN_OR_RETURN(const std::string file_key, RandomBytes(kFileKeyBytes));
  KEEL_ASSIGN_OR_RETURN(const std::string salt, RandomBytes(kSaltBytes));
  Encryptor encryptor;
  KEEL_ASSIGN_OR_RETURN(encryptor.header_, WrapFileKey(file_key, recipients));
  encryptor.header_ += salt;
  encryptor.key_ = DeriveKey(file_key, salt, "payload");
  return encryptor;
}

absl::Status Encryptor::Append(std::string_view plain, ChunkSink sink) {
  while (!plain.empty()) {
    // A full chunk waits for the next byte, because it may be the last chunk.
    if (pending_.size() == kPlainChunkBytes) KEEL_RETURN_IF_ERROR(Flush(/*is_last=*/false, sink));
    FillUp(&pending_, kPlainChunkBytes, &plain);
  }
  return absl::OkStatus();
}

absl::Status Encryptor::Flush(bool is_last, ChunkSink sink) {
  if (chunks_ == 0) KEEL_RETURN_IF_ERROR(sink(header_));
  KEEL_ASSIGN_OR_RETURN(const std::string sealed, Seal(key_, ChunkNonce(chunks_++, is_last), pending_));
  pending_.clear();
  return sink(sealed);
}

absl::Status Decryptor::Append(std::string_view bytes, ChunkSink sink) {
  while (!bytes.empty()) {
    if (pending_.size() == kSealedChunkBytes) KEEL_RETURN_IF_ERROR(Flush(/*is_last=*/false, sink));
    FillUp(&pending_, kSealedChunkBytes, &bytes);
    if (key_.empty()) KEEL_RETURN_IF_ERROR(TakeHeaderIfComplete());
  }
  return absl::OkStatus();
}

absl::Status Decryptor::Finish(ChunkSink sink) { return Flush(/*is_last=*/true, sink); }

absl::Status Decryptor::TakeHeaderIfComplete() {
  const std::string_view bytes = pending_;
  if (!kVersionLine.starts_with(bytes.substr(0, kVersionLine.size()))) {
    return absl::InvalidArgumentError(
        "the file is not in age's binary format; leave out the identity for a file that is not encrypted");
  }
  const size_t length = HeaderLength(bytes);
  if (length == 0 || bytes.size() < length + kSaltBytes) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(const std::string file_key, UnwrapFileKey(bytes.substr(0, length), identities_));
  key_ = DeriveKey(file_key, bytes.substr(length, kSaltBytes), "payload");
  offset_ = length + kSaltBytes;
  pending_.erase(0, offset_);
  return absl::OkStatus();
}

absl::Status Decryptor::Flush(bool is_last, ChunkSink sink) {
  if (key_.empty()) return absl::DataLossError("the age header has no end: the file was changed or cut short");
  const absl::StatusOr<std::string> plain = Unseal(key_, ChunkNonce(chunks_, is_last), pending_);
  // Only an empty file may have an empty chunk.
  if (absl::IsDataLoss(plain.status()) || (plain.ok() && plain->empty() && chunks_ > 0)) {
    return absl::DataLossError(absl::StrCat("the encrypted data at offset ", offset_,
                                            " fails authentication: the file was changed",
                                            is_last ? " or cut short" : ""));
  }
  KEEL_RETURN_IF_ERROR(plain.status());
  ++chunks_;
  offset_ += pending_.size();
  pending_.clear();
  return sink(*plain);
}

}  // namespace keel::server::archive::age
