#include "storage/state/namespace_errors.h"

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "storage/state/namespace_book.h"

namespace keel::storage {
namespace {

// Names the status payload that holds one byte for the kind of limit, followed by the namespace's prefix.
constexpr char kExceededLimitPayload[] = "keel/namespace-limit";

std::string DescribeExcess(const api::Namespace& limits, NamespaceLimit limit, int64_t excess) {
  if (limit == NamespaceLimit::kBytes || limit == NamespaceLimit::kKeys) {
    const bool bytes = limit == NamespaceLimit::kBytes;
    return absl::StrCat("would exceed its limit of ", bytes ? limits.max_bytes() : limits.max_keys(),
                        bytes ? " bytes" : " keys", " by ", excess, "; delete keys");
  }
  if (limit == NamespaceLimit::kHistory) {
    return absl::StrCat(
        "has ", excess,
        " bytes more history than the store has free under its size limit; shorten its --history, compact,");
  }
  const bool requests = limit == NamespaceLimit::kRequests;
  return absl::StrCat("exceeds its limit of ", requests ? limits.requests_per_second() : limits.watches_per_second(),
                      requests ? " requests" : " watches", " per second at this member by ", excess, "; slow down");
}

}  // namespace

absl::Status OverLimitError(const Namespace& space, NamespaceLimit limit, int64_t excess) {
  const api::Namespace& definition = space.definition();
  const std::string owner = definition.owner().empty() ? "" : absl::StrCat("(owner ", definition.owner(), ") ");
  absl::Status status = absl::ResourceExhaustedError(absl::StrCat("keel: namespace \"", space.prefix(), "\" ", owner,
                                                                  DescribeExcess(definition, limit, excess),
                                                                  " or have the limit raised"));
  // The payload is passed as a view, because Clang and GCC mangle the constructor from std::string differently and the
  // fuzz build links both.
  const std::string payload = static_cast<char>(limit) + space.prefix();
  status.SetPayload(kExceededLimitPayload, absl::Cord(absl::string_view(payload)));
  return status;
}

std::optional<ExceededLimit> ExceededLimitOf(const absl::Status& status) {
  if (!absl::IsResourceExhausted(status)) return std::nullopt;
  const auto payload = status.GetPayload(kExceededLimitPayload);
  if (!payload.has_value()) return std::nullopt;
  const std::string bytes(*payload);
  return ExceededLimit{.prefix = bytes.substr(1), .limit = static_cast<NamespaceLimit>(bytes[0])};
}

absl::Status NamespaceNotFoundError(const std::string& prefix) {
  const std::string shown = prefix.substr(0, 256);
  return absl::NotFoundError(absl::StrCat("keel: there is no namespace \"",
                                          IsUtf8(shown) ? absl::Utf8SafeCEscape(shown) : absl::CEscape(shown), "\""));
}

}  // namespace keel::storage
