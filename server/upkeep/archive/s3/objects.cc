#include "server/upkeep/archive/s3/objects.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/s3/xml.h"

namespace keel::server::archive::s3 {
namespace {

constexpr uint64_t kRangeBytes = 8u << 20;  // A broken download repeats at most this much.
constexpr size_t kListedNamesMax = 5'000'000;
constexpr int kListedPagesMax = 100'000;
constexpr int kPartsMax = 10'000;
// The parts double in size after this many, so that S3's most parts hold 484 GiB.
constexpr int kPartsOfOneSize = 2'000;
constexpr char kBinaryType[] = "application/octet-stream";

absl::Status BadAnswer(const Address& address, const char* what) {
  return absl::FailedPreconditionError(
      absl::StrCat(address.ToString(), ": ", what, "; check that the endpoint is an S3 server"));
}

// A bucket with Object Lock refuses an upload without a checksum header. OpenSSL lacks MD5 in FIPS mode.
void AddContentMd5(Request* request) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  if (EVP_Digest(request->body.data(), request->body.size(), digest, &size, EVP_md5(), nullptr) != 1) {
    return ERR_clear_error();
  }
  request->headers["content-md5"] = absl::Base64Escape({reinterpret_cast<const char*>(digest), size});
}

// Returns the bytes of `response` that begin at `offset`, and sets the size of the whole object.
absl::StatusOr<std::string_view> RangeIn(const Address& object, const Response& response, uint64_t offset,
                                         uint64_t* size) {
  const std::string_view body = response.body;
  if (response.status == 200) {  // A server may ignore the range.
    *size = body.size();
    return body.substr(std::min(offset, *size));
  }
  const std::string range = response.header("content-range");
  const std::string expected = absl::StrCat("bytes ", offset, "-", offset + body.size() - 1, "/");
  if (!body.empty() && range.starts_with(expected) && absl::SimpleAtoi(range.substr(expected.size()), size))
    return body;
  return BadAnswer(object, "the server sent another range than was asked for");
}

// Amazon writes a space as a plus sign, while some other servers leave a plus sign as it is.
std::string DecodeListedKey(const std::string& listed, const std::string& prefix) {
  const std::string key = PercentDecoded(absl::StrReplaceAll(listed, {{"+", " "}}));
  return key.starts_with(prefix) ? key : PercentDecoded(listed);
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ListObjects(Session& session, const Address& prefix, const std::string& begin,
                                                     const std::string& after) {
  constexpr char kIsTruncated[] = "/ListBucketResult/IsTruncated";
  const std::string start = prefix.Child("").key;
  // XML cannot hold the control characters that somebody else's key may have.
  Request request{
      .query = {{"list-type", "2"}, {"encoding-type", "url"}, {"prefix", start + begin}, {"delimiter", "/"}}};
  if (!after.empty()) request.query["start-after"] = start + after;
  std::vector<std::string> names;
  for (int pages = 0; pages < kListedPagesMax && names.size() < kListedNamesMax; ++pages) {
    const absl::StatusOr<Response> response = session.Call(prefix, request, kIsTruncated);
    if (absl::IsNotFound(response.status())) return BadAnswer(prefix, "the server takes the bucket for an object");
    KEEL_RETURN_IF_ERROR(response.status());
    const Xml page(response->body);
    const bool is_encoded = page.First("/ListBucketResult/EncodingType") == "url";
    for (const std::string& listed : page.All("/ListBucketResult/Contents/Key")) {
      const std::string key = is_encoded ? DecodeListedKey(listed, start) : listed;
      if (!key.starts_with(start)) return BadAnswer(prefix, "the list has an object outside the prefix");
      if (key != start) names.push_back(key.substr(start.size()));
    }
    if (page.First(kIsTruncated) == "false") {
      std::sort(names.begin(), names.end());
      names.erase(std::unique(names.begin(), names.end()), names.end());
      return names;
    }
    const std::string token = page.First("/ListBucketResult/NextContinuationToken");
    if (token.empty() || token == std::exchange(request.query["continuation-token"], token)) {
      return BadAnswer(prefix, "the list is incomplete and has no next page");
    }
  }
  return absl::ResourceExhaustedError(absl::StrCat("the list of ", prefix.ToString(), " has not ended after ",
                                                   names.size(), " objects; give the archive a prefix of its own"));
}

absl::Status ReadObject(Session& session, const Address& object, uint64_t offset, uint64_t bytes_max, uint64_t* size,
                        ChunkSink sink) {
  Request request;
  *size = 0;
  do {
    request.headers["range"] = absl::StrCat("bytes=", offset, "-", offset + std::min(bytes_max, kRangeBytes) - 1);
    const absl::StatusOr<Response> response = session.Call(object, request);
    if (absl::IsOutOfRange(response.status()) && *size == 0) break;
    KEEL_RETURN_IF_ERROR(response.status());
    // All ranges must come from one version of the object.
    if (const std::string tag = response->header("etag"); tag.starts_with('"')) request.headers["if-match"] = tag;
    KEEL_ASSIGN_OR_RETURN(std::string_view bytes, RangeIn(object, *response, offset, size));
    bytes = bytes.substr(0, bytes_max);
    KEEL_RETURN_IF_ERROR(sink(bytes));
    offset += bytes.size();
    bytes_max -= bytes.size();
  } while (bytes_max > 0 && offset < *size);
  return absl::OkStatus();
}

absl::Status RemoveObject(Session& session, const Address& object) {
  return session.Call(object, {.method = "DELETE"}).status();
}

// NOLINTNEXTLINE(bugprone-exception-escape): the JSON library throws only for iterators of different values.
Upload::~Upload() {
  if (id_.empty()) return;
  session_.Call(object_, {.method = "DELETE", .query = {{"uploadId", id_}}, .patience = absl::Seconds(3)})
      .IgnoreError();
}

absl::Status Upload::Probe(Session& session, const Address& prefix) {
  return Upload(session, prefix.Child(".probe")).Begin();
}

absl::Status Upload::Append(std::string_view bytes) {
  while (!bytes.empty()) {
    const size_t room = (kPartBytes << (parts_ / kPartsOfOneSize)) - pending_.size();
    if (room == 0) KEEL_RETURN_IF_ERROR(SendPart());
    pending_.append(bytes.substr(0, room));
    bytes.remove_prefix(std::min(room, bytes.size()));
  }
  return absl::OkStatus();
}

absl::Status Upload::Finish() {
  if (id_.empty()) return PutPending({}).status();
  KEEL_RETURN_IF_ERROR(SendPart());
  const std::string body = absl::StrCat(R"(<CompleteMultipartUpload xmlns="http://s3.amazonaws.com/doc/2006-03-01/">)",
                                        part_list_, "</CompleteMultipartUpload>");
  // S3 may take minutes to join the parts of a large object.
  const Request request{.method = "POST",
                        .query = {{"uploadId", id_}},
                        .headers = {{"content-type", "application/xml"}},
                        .body = body,
                        .patience = std::min(absl::Seconds(60 + parts_), absl::Minutes(15))};
  absl::Status completed = session_.Call(object_, request, "/CompleteMultipartUploadResult").status();
  // If an answer was lost, the next attempt finds no such upload, although the object is there.
  if (!completed.ok() && !IsStored()) return completed;
  id_.clear();
  return absl::OkStatus();
}

// Only the contents tell this object from an earlier one of its name, since entity tags depend on the server.
bool Upload::IsStored() {
  Sha256 stored;
  uint64_t size = 0;
  const absl::Status read = ReadObject(session_, object_, 0, sent_bytes_, &size, [&](std::string_view chunk) {
    stored.Update(chunk);
    return size == sent_bytes_ ? absl::OkStatus() : absl::CancelledError("the object is another one");
  });
  return read.ok() && stored.Finish() == sent_.Finish();
}

absl::Status Upload::Begin() {
  constexpr char kUploadId[] = "/InitiateMultipartUploadResult/UploadId";
  const Request request{.method = "POST", .query = {{"uploads", ""}}, .headers = {{"content-type", kBinaryType}}};
  KEEL_ASSIGN_OR_RETURN(const Response response, session_.Call(object_, request, kUploadId));
  id_ = Xml(response.body).First(kUploadId);
  return id_.empty() ? BadAnswer(object_, "the upload got no id") : absl::OkStatus();
}

absl::Status Upload::SendPart() {
  if (parts_ == kPartsMax) return absl::ResourceExhaustedError(object_.ToString() + " would be larger than 484 GiB");
  if (id_.empty()) KEEL_RETURN_IF_ERROR(Begin());
  sent_.Update(pending_);
  sent_bytes_ += pending_.size();
  const Fields query = {{"partNumber", absl::StrCat(++parts_)}, {"uploadId", id_}};
  KEEL_ASSIGN_OR_RETURN(const std::string tag, PutPending(query));
  absl::StrAppend(&part_list_, "<Part><PartNumber>", parts_, "</PartNumber><ETag>", Xml::Escape(tag), "</ETag></Part>");
  return absl::OkStatus();
}

// Returns the entity tag. Its presence tells S3 from a web server that answers 200 to everything.
absl::StatusOr<std::string> Upload::PutPending(Fields query) {
  Request request{
      .method = "PUT", .query = std::move(query), .headers = {{"content-type", kBinaryType}}, .body = pending_};
  AddContentMd5(&request);
  KEEL_ASSIGN_OR_RETURN(const Response response, session_.Call(object_, request));
  if (response.header("etag").empty()) return BadAnswer(object_, "the server did not confirm the upload with an ETag");
  pending_.clear();
  return response.header("etag");
}

}  // namespace keel::server::archive::s3
