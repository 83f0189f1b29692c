#pragma once

// The definitions of namespaces in the state, and their usage.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "proto/keel_namespace.pb.h"
#include "storage/state/key_interval.h"

namespace keel::storage {

// Immutable.
class Namespace {
 public:
  // REQUIRES: CheckDefinition() passed.
  explicit Namespace(api::Namespace definition);

  const api::Namespace& definition() const { return definition_; }
  const std::string& prefix() const { return definition_.prefix(); }
  KeyInterval keys() const { return {.first = prefix(), .end = end_}; }

 private:
  const api::Namespace definition_;
  std::string end_;
};

// Validates the definition. kInvalidArgument names the invalid field.
absl::Status CheckDefinition(const api::Namespace& definition);

// The definitions of all namespaces, which never overlap. An apply batch changes a copy, which is published with the
// batch and is immutable from then on. Const methods are thread-safe.
class NamespaceBook {
 public:
  using ByPrefix = std::map<std::string, std::shared_ptr<const Namespace>, std::less<>>;
  static constexpr size_t kNamespacesMax = 1000;

  bool empty() const { return all_.empty(); }
  const ByPrefix& all() const { return all_; }
  // Returns null if there is no such namespace.
  const Namespace* Find(std::string_view prefix) const;
  const Namespace* Containing(std::string_view key) const;
  // Visits the namespaces in ascending order.
  void ForEachOverlapping(const KeyInterval& keys, absl::FunctionRef<void(const Namespace&)> visit) const;

  // Adds or replaces a namespace. Besides the errors of CheckDefinition(), it returns kFailedPrecondition for an
  // overlap or for too many namespaces.
  absl::Status Put(api::Namespace definition);
  void Remove(const std::string& prefix) { all_.erase(prefix); }

 private:
  ByPrefix all_;
};

// The live keys of a namespace, and the bytes of their keys and values.
struct NamespaceUse {
  int64_t bytes = 0;
  int64_t keys = 0;
  // The first key that is not counted yet. Empty once all keys are counted.
  std::string uncounted_from = {};
  // If true, value sizes must be read from disk, because this member's key index lacks some exact sizes (see
  // ValueBytesOf() in record.h).
  bool sizes_from_records = false;
  // The bytes overwritten or deleted since the state was opened. This counter is neither stored nor hashed.
  int64_t superseded_bytes = 0;

  bool is_counting() const { return !uncounted_from.empty(); }
  bool Covers(std::string_view key) const { return !is_counting() || key < uncounted_from; }
};
using NamespaceUses = std::map<std::string, NamespaceUse, std::less<>>;  // The key is the namespace's prefix.

std::string EncodeUse(const NamespaceUse& use);
std::optional<NamespaceUse> DecodeUse(std::string_view value);

}  // namespace keel::storage
