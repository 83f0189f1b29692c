#include "storage/state/state_format.h"

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "storage/state/manifest_tail.h"
#include "storage/state/medium.h"
#include "storage/state/meta_codec.h"
#include "storage/state/rocks_engine.h"

namespace keel::storage {
namespace {

// A running member may remove files while they are being opened, so the check is retried.
constexpr int kAttempts = 5;

absl::Status TryStateFormat(const std::string& state_dir) {
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> database, CurrentGeneration(state_dir));
  if (!database.has_value()) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(const bool is_whole, ManifestTail::IsWhole(*database));
  if (!is_whole) return absl::OkStatus();  // There is no state yet, or the next start will repair it.
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> stored, ReadRocksMeta(*database, kFormatKey));
  return stored.has_value() ? CheckFormat(*database, *stored) : absl::OkStatus();
}

}  // namespace

absl::Status CheckFormat(const std::string& dir, const std::string& stored) {
  const std::optional<uint32_t> number = DecodeFormat(stored);
  if (!number.has_value()) {
    return absl::DataLossError(absl::StrCat("state: ", dir, ": its format number is damaged"));
  }
  if (*number >= kFormatWithoutRuns && *number <= kFormatWithAuth) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("state: ", dir, " has format ", *number,
                                                    "; this version knows up to format ", kFormatWithAuth,
                                                    ": use the version that wrote it"));
}

absl::Status CheckStateFormat(const std::string& state_dir) {
  absl::Status status = TryStateFormat(state_dir);
  for (int attempt = 1; !status.ok() && attempt < kAttempts; ++attempt) status = TryStateFormat(state_dir);
  return status;
}

}  // namespace keel::storage
