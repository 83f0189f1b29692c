#include "tools/keelctl/outcome.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace keel::ctl {

std::string ErrorText(const absl::Status& status) {
  // A peer port speaks gRPC as well, but has none of the clients' services.
  const bool is_stranger =
      absl::IsUnimplemented(status) && absl::StartsWith(status.message(), "unknown service etcdserverpb.");
  if (!status.message().empty() && !is_stranger) return std::string(status.message());
  return absl::StrCat(absl::StatusCodeToString(status.code()), ": is this a client URL?");
}

Outcome Outcome::Of(const absl::Status& status, int code) {
  if (status.ok()) return Ok();
  if (absl::StrContains(status.message(), ": authentication failed, ")) code = kExitBadConnection;
  if (status.code() == absl::StatusCode::kDeadlineExceeded) {
    absl::string_view why = status.message();
    // The same in gRPC's words and in the server's, where the client knows the reason.
    if (!absl::ConsumePrefix(&why, "Deadline Exceeded; ")) absl::ConsumePrefix(&why, "context deadline exceeded; ");
    return {code, absl::StrCat("context deadline exceeded (", why, ")")};
  }
  return {code, ErrorText(status)};
}

}  // namespace keel::ctl
