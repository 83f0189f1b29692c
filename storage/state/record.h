#pragma once

// One record of the history as it is on disk: one per change, in the order of changes. Most are in runs (record_run.h).
//
//   record  flags (1 byte); if kHasPrevious: previous revision (8, little-endian), previous sub (4), previous's stored
//           bytes (4), if kHasPlaces the previous's place (1), depth (varint), for each level it has passed a shortcut:
//           revision, sub (varints; if kHasPlaces the second one is sub * 32 + place); then the exact wire bytes of
//           mvccpb.KeyValue. A tombstone's carry key and mod_revision only.
//
// `previous` is the record of the same key before this one, also across a delete: following it leads to every older
// version, and the shortcuts lead there in few steps (lineage.h). A record never changes, so a copy of it needs no
// invalidation.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/shared_bytes.h"
#include "proto/kv.pb.h"
#include "storage/revision.h"
#include "storage/state/lineage.h"

namespace keel::storage {

// The fields of mvccpb.KeyValue, the bytes borrowed.
struct KeyValueFields {
  std::string_view key{};
  Revision create{};
  Revision mod{};
  int64_t version = 0;
  std::string_view value{};
  LeaseId lease{};
};

// Exactly what protobuf's serializer makes of the same message.
std::string EncodeKeyValue(const KeyValueFields& fields);
// The same bytes, to be kept.
SharedBytes ShareKeyValue(const KeyValueFields& fields);
// Reads what EncodeKeyValue wrote; nullopt for anything else. The views point into `bytes`.
std::optional<KeyValueFields> DecodeKeyValue(std::string_view bytes);
// The key alone of what EncodeKeyValue wrote.
std::string_view KeyOfKeyValue(std::string_view bytes);
enum class WithValue { kYes, kNo };
void FillKeyValue(const KeyValueFields& fields, WithValue with_value, mvccpb::KeyValue* out);

struct Record {
  bool tombstone = false;
  ChangeId previous;            // !exists() when there is none.
  uint32_t previous_bytes = 0;  // StoredBytes() of it; tells how much its removal frees.
  Lineage lineage;              // Depth 0: there is no previous one.
  SharedBytes kv;
};

// Whether a record that is read goes to the cache. Those of a long list do not: each of them would push out what
// somebody may ask for again, and the list itself never does.
enum class Caching { kFill, kBypass };

inline constexpr size_t kRecordKeyBytes = 12;

// Revision (8 bytes, big-endian), sub (4 bytes, big-endian).
std::string EncodeRecordKey(ChangeId change);
std::optional<ChangeId> DecodeRecordKey(std::string_view key);

// Appends the record as it is stored.
void AppendRecord(const Record& record, std::string* out);

// What a record comes to in memory, in a cache that keeps it with its change.
size_t CachedBytes(const Record& record);

// A stored record without copying; `kv` points into it.
struct RecordView {
  bool tombstone = false;
  ChangeId previous;
  uint32_t previous_bytes = 0;
  Lineage lineage;
  std::string_view kv;
};
// False: it is none, and `*record` is undefined.
bool ReadRecord(std::string_view stored, RecordView* record);
std::optional<RecordView> DecodeRecord(std::string_view stored);

// What a record weighs on disk, its key included.
uint32_t StoredBytes(const Record& record);
uint32_t StoredBytes(std::string_view stored);

// The size of a record's value, from what the index knows of the record: StoredBytes(), its lineage, and all other
// fields of its pair. REQUIRES: IndexTellsValueBytes() is true of that record.
size_t ValueBytesOf(uint32_t stored_bytes, const Lineage& lineage, const KeyValueFields& without_value);
// False after a record of format 1: the index does not say whether a byte for that record's place was stored.
inline bool IndexTellsValueBytes(const Record& record) {
  return !record.previous.exists() || record.previous.place != 0;
}

}  // namespace keel::storage
