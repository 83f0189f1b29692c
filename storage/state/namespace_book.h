#pragma once

// Namespaces in the state: their definitions, and what they hold.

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

// kInvalidArgument names the field that no namespace may have.
absl::Status CheckDefinition(const api::Namespace& definition);

// The definitions, none of which overlaps another. A value: an apply batch changes a copy, which is published with the
// batch and never changes afterwards. Const methods are thread-safe.
class NamespaceBook {
 public:
  using ByPrefix = std::map<std::string, std::shared_ptr<const Namespace>, std::less<>>;
  static constexpr size_t kNamespacesMax = 1000;

  bool empty() const { return all_.empty(); }
  const ByPrefix& all() const { return all_; }
  // Null: there is none.
  const Namespace* Find(std::string_view prefix) const;
  const Namespace* Containing(std::string_view key) const;
  // Ascending.
  void ForEachOverlapping(const KeyInterval& keys, absl::FunctionRef<void(const Namespace&)> visit) const;

  // Adds or replaces. Errors as CheckDefinition(), and kFailedPrecondition: it overlaps another one, or there are too
  // many.
  absl::Status Put(api::Namespace definition);
  void Remove(const std::string& prefix) { all_.erase(prefix); }

 private:
  ByPrefix all_;
};

// The live keys of a namespace, and the bytes of their keys and values.
struct NamespaceUse {
  int64_t bytes = 0;
  int64_t keys = 0;
  // Keys from this one on are not counted yet; empty: all are.
  std::string uncounted_from = {};
  // Local to this member: the index does not tell the size of every value, so records have to be read
  // (ValueBytesOf() in record.h).
  bool sizes_from_records = false;
  // The bytes that changes have turned into history since the state was opened. They are neither stored nor hashed.
  int64_t superseded_bytes = 0;

  bool is_counting() const { return !uncounted_from.empty(); }
  bool Covers(std::string_view key) const { return !is_counting() || key < uncounted_from; }
};
using NamespaceUses = std::map<std::string, NamespaceUse, std::less<>>;  // By prefix.

std::string EncodeUse(const NamespaceUse& use);
std::optional<NamespaceUse> DecodeUse(std::string_view value);

}  // namespace keel::storage
