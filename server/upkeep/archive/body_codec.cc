#include "server/upkeep/archive/body_codec.h"

#include "base/crc32c.h"
#include "base/status_macros.h"

namespace keel::server::archive {
namespace {

FileHeader WithoutBody(FileHeader header) {
  header.body_bytes = 0;
  header.body_checksum = 0;
  return header;
}

FileHeader OuterHeader(FileHeader inner) {
  inner.first.position.hash = inner.last.position.hash = 0;
  inner.is_encrypted = true;
  return inner;
}

}  // namespace

absl::StatusOr<BodyEncoder> BodyEncoder::Create(FileHeader header, const std::vector<age::Recipient>& recipients) {
  BodyEncoder encoder;
  encoder.header_ = WithoutBody(std::move(header));
  if (recipients.empty()) return encoder;
  KEEL_ASSIGN_OR_RETURN(encoder.encryptor_, age::Encryptor::Create(recipients));
  encoder.inner_header_ = EncodeHeader(encoder.header_);
  encoder.header_ = OuterHeader(encoder.header_);
  return encoder;
}

absl::Status BodyEncoder::Append(std::string_view plain, ChunkSink sink) {
  if (!encryptor_.has_value()) return Emit(plain, sink);
  const auto emit = [&](std::string_view stored) { return Emit(stored, sink); };
  KEEL_RETURN_IF_ERROR(encryptor_->Append(std::exchange(inner_header_, {}), emit));
  return encryptor_->Append(plain, emit);
}

absl::Status BodyEncoder::Finish(ChunkSink sink) {
  if (!inner_header_.empty()) KEEL_RETURN_IF_ERROR(Append("", sink));
  if (!encryptor_.has_value()) return absl::OkStatus();
  return encryptor_->Finish([&](std::string_view stored) { return Emit(stored, sink); });
}

absl::Status BodyEncoder::Emit(std::string_view stored, ChunkSink sink) {
  header_.body_bytes += stored.size();
  header_.body_checksum = ExtendCrc32c(header_.body_checksum, stored);
  return sink(stored);
}

absl::Status EncryptFile(const std::vector<age::Recipient>& recipients, FileHeader* header, std::string* file) {
  KEEL_ASSIGN_OR_RETURN(BodyEncoder encoder, BodyEncoder::Create(*header, recipients));
  std::string body;
  KEEL_RETURN_IF_ERROR(encoder.Append(std::string_view(*file).substr(EncodeHeader(*header).size()), AppendTo(&body)));
  KEEL_RETURN_IF_ERROR(encoder.Finish(AppendTo(&body)));
  *header = encoder.header();
  *file = EncodeHeader(*header).append(body);
  return absl::OkStatus();
}

absl::Status BodyDecryptor::Append(std::string_view stored, ChunkSink sink) {
  absl::Status status = decryptor_.Append(stored, [&](std::string_view plain) { return Emit(plain, sink); });
  if (!has_inner_ && absl::IsInvalidArgument(status)) return absl::DataLossError("the body is not in the age format");
  return status;
}

absl::StatusOr<FileHeader> BodyDecryptor::Finish(ChunkSink sink) {
  KEEL_RETURN_IF_ERROR(decryptor_.Finish([&](std::string_view plain) { return Emit(plain, sink); }));
  return inner_;
}

absl::Status BodyDecryptor::Emit(std::string_view plain, ChunkSink sink) {
  // The first chunk holds the whole header, because age's chunks have kHeaderBytesMax.
  if (!std::exchange(has_inner_, true)) {
    KEEL_ASSIGN_OR_RETURN(inner_, TakeHeader(&plain));
    if (OuterHeader(inner_) != WithoutBody(outer_)) {
      return absl::DataLossError("the header differs from its encrypted copy: the file was changed");
    }
  }
  return sink(plain);
}

}  // namespace keel::server::archive
