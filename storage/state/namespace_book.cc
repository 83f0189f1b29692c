#include "storage/state/namespace_book.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/status_macros.h"
#include "base/utf8.h"

namespace keel::storage {
namespace {

constexpr size_t kNamespaceTextBytesMax = 256;
constexpr int64_t kNamespaceRateMax = 1'000'000'000;
constexpr int64_t kNamespaceHistorySecondsMax = int64_t{366} * 24 * 3600;

// Returns whether a prefix or an owner is fit to appear in errors and in metric labels.
bool IsShortPrintableText(std::string_view text) {
  const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
  return text.size() <= kNamespaceTextBytesMax && IsUtf8(text) && std::ranges::none_of(text, is_control);
}

absl::Status CheckLimitWithin(const char* name, int64_t value, int64_t max) {
  if (value >= 0 && value <= max) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("keel: a namespace's ", name, " must be between 0 and ", max, ", not ", value));
}

}  // namespace

Namespace::Namespace(api::Namespace definition) : definition_(std::move(definition)), end_(definition_.prefix()) {
  ++end_.back();  // This cannot overflow, because UTF-8 has no byte 0xff.
}

absl::Status CheckDefinition(const api::Namespace& definition) {
  if (definition.prefix().empty() || !IsShortPrintableText(definition.prefix())) {
    return absl::InvalidArgumentError(absl::StrCat("keel: a namespace's prefix must be 1 to ", kNamespaceTextBytesMax,
                                                   " bytes of UTF-8 without control characters"));
  }
  const std::string& owner = definition.owner();
  const bool names_somebody = (owner.starts_with("user:") || owner.starts_with("role:")) && owner.size() > 5;
  if (!owner.empty() && !(names_somebody && IsShortPrintableText(owner))) {
    return absl::InvalidArgumentError(
        absl::StrCat("keel: a namespace's owner must be user:NAME or role:NAME, in up to ", kNamespaceTextBytesMax,
                     " bytes of UTF-8"));
  }
  KEEL_RETURN_IF_ERROR(CheckLimitWithin("limit of bytes", definition.max_bytes(), INT64_MAX));
  KEEL_RETURN_IF_ERROR(CheckLimitWithin("limit of keys", definition.max_keys(), INT64_MAX));
  KEEL_RETURN_IF_ERROR(CheckLimitWithin("requests per second", definition.requests_per_second(), kNamespaceRateMax));
  KEEL_RETURN_IF_ERROR(CheckLimitWithin("watches per second", definition.watches_per_second(), kNamespaceRateMax));
  return CheckLimitWithin("history in seconds", definition.history_seconds(), kNamespaceHistorySecondsMax);
}

const Namespace* NamespaceBook::Find(std::string_view prefix) const {
  const auto found = all_.find(prefix);
  return found == all_.end() ? nullptr : found->second.get();
}

const Namespace* NamespaceBook::Containing(std::string_view key) const {
  const auto next = all_.upper_bound(key);
  if (next == all_.begin()) return nullptr;
  const auto& [prefix, space] = *std::prev(next);
  return key.starts_with(prefix) ? space.get() : nullptr;
}

void NamespaceBook::ForEachOverlapping(const KeyInterval& keys, absl::FunctionRef<void(const Namespace&)> visit) const {
  if (keys.empty()) return;
  if (const Namespace* const first = Containing(keys.first)) visit(*first);
  if (keys.single) return;
  for (auto it = all_.upper_bound(keys.first); it != all_.end() && keys.Contains(it->first); ++it) visit(*it->second);
}

absl::Status NamespaceBook::Put(api::Namespace definition) {
  KEEL_RETURN_IF_ERROR(CheckDefinition(definition));
  auto space = std::make_shared<const Namespace>(std::move(definition));
  const std::string& prefix = space->prefix();
  if (!all_.contains(prefix)) {
    const Namespace* other = nullptr;
    ForEachOverlapping(space->keys(), [&other](const Namespace& each) { other = &each; });
    if (other != nullptr) {
      return absl::FailedPreconditionError(absl::StrCat("keel: namespace \"", prefix, "\" would overlap namespace \"",
                                                        other->prefix(), "\"; namespaces cannot be nested"));
    }
    if (all_.size() >= kNamespacesMax) {
      return absl::FailedPreconditionError(
          absl::StrCat("keel: there are ", kNamespacesMax, " namespaces, which is the most; remove one first"));
    }
  }
  all_[prefix] = space;
  return absl::OkStatus();
}

std::string EncodeUse(const NamespaceUse& use) {
  std::string out;
  AppendLittleEndian64(static_cast<uint64_t>(use.bytes), &out);
  AppendLittleEndian64(static_cast<uint64_t>(use.keys), &out);
  out.push_back(use.sizes_from_records ? '\1' : '\0');
  return out.append(use.uncounted_from);
}

std::optional<NamespaceUse> DecodeUse(std::string_view value) {
  if (value.size() < 17 || static_cast<uint8_t>(value[16]) > 1) return std::nullopt;
  NamespaceUse use{.bytes = static_cast<int64_t>(ReadLittleEndian64(value.data())),
                   .keys = static_cast<int64_t>(ReadLittleEndian64(value.data() + 8)),
                   .uncounted_from = std::string(value.substr(17)),
                   .sizes_from_records = value[16] == '\1'};
  if (use.bytes < 0 || use.keys < 0) return std::nullopt;
  return use;
}

}  // namespace keel::storage
