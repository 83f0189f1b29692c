#include "base/errors.h"

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"

namespace keel {
namespace {

constexpr char kErrorTypePayload[] = "keel/error-type";

}  // namespace

absl::Status ErrorType::operator()(absl::string_view detail) const {
  absl::Status status(code, absl::StrCat(text, detail));
  status.SetPayload(kErrorTypePayload, absl::Cord(text));
  return status;
}

std::optional<std::string> ErrorTypeOf(const absl::Status& status) {
  const auto type = status.GetPayload(kErrorTypePayload);
  return type.has_value() ? std::optional(std::string(*type)) : std::nullopt;
}

}  // namespace keel
