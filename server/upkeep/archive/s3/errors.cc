#include "server/upkeep/archive/s3/errors.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "server/upkeep/archive/s3/xml.h"

namespace keel::server::archive::s3 {
namespace {

using enum absl::StatusCode;

constexpr struct {
  const char* name;
  absl::StatusCode code;
  const char* advice;
} kKnownErrors[] = {
    {"NoSuchKey", kNotFound, ""},
    {"NoSuchBucket", kFailedPrecondition, "; create the bucket, or correct its name"},
    {"AccessDenied", kPermissionDenied, "; check the bucket's name and the rights of the credentials"},
    {"InvalidObjectState", kAborted, "; bring the object back from cold storage with `aws s3api restore-object`"},
    {"KMS.DisabledException", kPermissionDenied, "; enable the object's key"},
    {"KMS.KMSInvalidStateException", kPermissionDenied, "; enable the object's key"},
    {"KMS.NotFoundException", kPermissionDenied, "; check the object's key"},
    {"KMS.ThrottlingException", kUnavailable, ""},
    {"InvalidAccessKeyId", kPermissionDenied, "; check the access key and the endpoint"},
    {"SignatureDoesNotMatch", kPermissionDenied, "; check the secret key"},
    {"RequestTimeTooSkewed", kFailedPrecondition, "; correct this machine's clock"},
    {"PreconditionFailed", kFailedPrecondition, "; the object was replaced while it was read"},
    {"ExpiredToken", kUnauthenticated, "; renew the credentials"},
    {"TokenRefreshRequired", kUnauthenticated, "; renew the credentials"},
    {"BadDigest", kUnavailable, ""},
    {"IDPCommunicationError", kUnavailable, ""},
    {"OperationAborted", kUnavailable, ""},
    {"RequestTimeout", kUnavailable, ""},
    {"Throttling", kUnavailable, ""},
};

// Makes a server's text fit for one line of a log or a terminal.
std::string Printable(const std::string& text) { return absl::Utf8SafeCEscape(text.substr(0, 300)); }

}  // namespace

absl::Status ErrorIn(const Request& request, const Response& response) {
  const Xml xml(response.body);
  const std::string root = xml.Has("/Error") ? "/Error" : "/ErrorResponse/Error";
  const std::string name = xml.First(root + "/Code");
  const long status = response.status;
  std::string text = absl::StrCat(request.origin, " answers ", status, " ");
  if (name.empty()) {
    text += "without the expected content";
  } else {
    absl::StrAppend(&text, Printable(name), " (", absl::StripSuffix(Printable(xml.First(root + "/Message")), "."), ")");
  }
  if (name == "AccessDenied" && request.creates_object())
    return {kPermissionDenied, text +
                                   "; check the bucket's name, the rights of the credentials, and whether its policy "
                                   "demands AWS_SERVER_SIDE_ENCRYPTION"};
  for (const auto& known : kKnownErrors) {
    if (name == known.name) return {known.code, text + known.advice};
  }
  // S3 can fail after it has sent the status 200.
  if (status == 200 || status == 408 || status == 429 || (status >= 500 && status != 501)) return {kUnavailable, text};
  if (status == 416) return {kOutOfRange, text};
  if (status == 401 || status == 403) return {kPermissionDenied, text};
  const std::string region =
      xml.Has("/Error/Region") ? xml.First("/Error/Region") : response.header("x-amz-bucket-region");
  if (!region.empty()) absl::StrAppend(&text, "; the bucket needs AWS_REGION=", Printable(region));
  return {kFailedPrecondition, text};
}

}  // namespace keel::server::archive::s3
