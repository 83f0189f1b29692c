#include "storage/state/record.h"

#include <cstring>

#include "base/bytes.h"
#include "storage/state/record_place.h"
#include "storage/state/varint.h"

namespace keel::storage {
namespace {

constexpr uint8_t kRecordIsTombstone = 1;
constexpr uint8_t kRecordHasPrevious = 2;
constexpr uint8_t kRecordHasPlaces = 4;
constexpr size_t kPreviousBytes = 8 + 4 + 4;

// Wire tags of mvccpb.KeyValue: field number times eight, plus 2 for bytes and 0 for a varint.
constexpr char kKeyTag = 0x0a;
constexpr char kCreateTag = 0x10;
constexpr char kModTag = 0x18;
constexpr char kVersionTag = 0x20;
constexpr char kValueTag = 0x2a;
constexpr char kLeaseTag = 0x30;

// Whether any change that the record names has a place.
bool HasPlaces(const Record& record) {
  if (record.previous.place != 0) return true;
  for (size_t level = 0; level < record.lineage.levels(); ++level) {
    if (record.lineage.shortcuts[level].place != 0) return true;
  }
  return false;
}

// Sub and place of a shortcut as one number.
uint64_t PackSub(ChangeId shortcut, bool has_places) {
  const uint64_t sub = static_cast<uint32_t>(shortcut.sub);
  return has_places ? sub << kPlaceBits | shortcut.place : sub;
}

// What a record takes to name the one before it.
size_t PreviousBytes(const Lineage& lineage, bool has_places) {
  size_t bytes = kPreviousBytes + (has_places ? 1 : 0) + VarintBytes(lineage.depth);
  for (size_t level = 0; level < lineage.levels(); ++level) {
    const ChangeId& shortcut = lineage.shortcuts[level];
    bytes += VarintBytes(static_cast<uint64_t>(shortcut.revision.value())) + VarintBytes(PackSub(shortcut, has_places));
  }
  return bytes;
}

// These return what follows what they wrote.
char* PutBytesField(char tag, std::string_view bytes, char* p) {
  if (bytes.empty()) return p;
  *p++ = tag;
  p = PutVarint(bytes.size(), p);
  std::memcpy(p, bytes.data(), bytes.size());
  return p + bytes.size();
}

char* PutIntField(char tag, int64_t v, char* p) {
  if (v == 0) return p;
  *p++ = tag;
  return PutVarint(static_cast<uint64_t>(v), p);
}

size_t BytesFieldBytes(std::string_view bytes) {
  return bytes.empty() ? 0 : 1 + VarintBytes(bytes.size()) + bytes.size();
}

size_t IntFieldBytes(int64_t v) { return v == 0 ? 0 : 1 + VarintBytes(static_cast<uint64_t>(v)); }

size_t KeyValueBytes(const KeyValueFields& fields) {
  return BytesFieldBytes(fields.key) + IntFieldBytes(fields.create.value()) + IntFieldBytes(fields.mod.value()) +
         IntFieldBytes(fields.version) + BytesFieldBytes(fields.value) + IntFieldBytes(fields.lease.value());
}

void PutKeyValue(const KeyValueFields& fields, char* p) {
  p = PutBytesField(kKeyTag, fields.key, p);
  p = PutIntField(kCreateTag, fields.create.value(), p);
  p = PutIntField(kModTag, fields.mod.value(), p);
  p = PutIntField(kVersionTag, fields.version, p);
  p = PutBytesField(kValueTag, fields.value, p);
  PutIntField(kLeaseTag, fields.lease.value(), p);
}

// Takes fields from the front of the wire bytes; once something does not fit, ok() stays false.
class WireReader {
 public:
  explicit WireReader(std::string_view bytes) : p_(bytes.data()), end_(p_ + bytes.size()) {}

  bool ok() const { return ok_; }
  bool done() const { return p_ == end_; }

  std::string_view BytesField(char tag) {
    const uint64_t size = IntFieldOf(tag);
    if (size > static_cast<size_t>(end_ - p_)) ok_ = false;
    if (size == 0 || !ok_) return {};
    const char* const first = p_;
    p_ += size;
    return {first, size};
  }

  int64_t IntField(char tag) { return static_cast<int64_t>(IntFieldOf(tag)); }

 private:
  // 0: there is no such field next, since one that is 0 is left out, length or number.
  uint64_t IntFieldOf(char tag) {
    if (!ok_ || p_ == end_ || *p_ != tag) return 0;
    uint64_t v = 0;
    const char* const behind = ReadVarint(p_ + 1, end_, &v);
    ok_ = behind != nullptr && v != 0;
    if (!ok_) return 0;
    p_ = behind;
    return v;
  }

  const char* p_;
  const char* const end_;
  bool ok_ = true;
};

}  // namespace

std::string EncodeKeyValue(const KeyValueFields& fields) {
  std::string out(KeyValueBytes(fields), '\0');
  PutKeyValue(fields, out.data());
  return out;
}

SharedBytes ShareKeyValue(const KeyValueFields& fields) {
  return SharedBytes(KeyValueBytes(fields), [&fields](char* to) { PutKeyValue(fields, to); });
}

std::optional<KeyValueFields> DecodeKeyValue(std::string_view bytes) {
  WireReader reader(bytes);
  KeyValueFields fields;
  fields.key = reader.BytesField(kKeyTag);
  fields.create = Revision(reader.IntField(kCreateTag));
  fields.mod = Revision(reader.IntField(kModTag));
  fields.version = reader.IntField(kVersionTag);
  fields.value = reader.BytesField(kValueTag);
  fields.lease = LeaseId(reader.IntField(kLeaseTag));
  if (!reader.ok() || !reader.done()) return std::nullopt;
  return fields;
}

std::string_view KeyOfKeyValue(std::string_view bytes) { return WireReader(bytes).BytesField(kKeyTag); }

void FillKeyValue(const KeyValueFields& fields, WithValue with_value, mvccpb::KeyValue* out) {
  out->set_key(fields.key.data(), fields.key.size());
  out->set_create_revision(fields.create.value());
  out->set_mod_revision(fields.mod.value());
  out->set_version(fields.version);
  if (with_value == WithValue::kYes) out->set_value(fields.value.data(), fields.value.size());
  out->set_lease(fields.lease.value());
}

std::string EncodeRecordKey(ChangeId change) {
  std::string key;
  AppendBigEndian64(static_cast<uint64_t>(change.revision.value()), &key);
  AppendBigEndian32(static_cast<uint32_t>(change.sub), &key);
  return key;
}

std::optional<ChangeId> DecodeRecordKey(std::string_view key) {
  if (key.size() != kRecordKeyBytes) return std::nullopt;
  ChangeId change{.revision = Revision(static_cast<int64_t>(ReadBigEndian64(key.data()))),
                  .sub = static_cast<int32_t>(ReadBigEndian32(key.data() + 8))};
  if (!change.exists() || !IsValidSub(change.sub)) return std::nullopt;
  return change;
}

void AppendRecord(const Record& record, std::string* out) {
  const bool has_previous = record.previous.exists();
  const bool has_places = has_previous && HasPlaces(record);
  uint8_t flags = 0;
  if (record.tombstone) flags |= kRecordIsTombstone;
  if (has_previous) flags |= kRecordHasPrevious;
  if (has_places) flags |= kRecordHasPlaces;
  out->push_back(static_cast<char>(flags));
  if (has_previous) {
    AppendLittleEndian64(static_cast<uint64_t>(record.previous.revision.value()), out);
    AppendLittleEndian32(static_cast<uint32_t>(record.previous.sub), out);
    AppendLittleEndian32(record.previous_bytes, out);
    if (has_places) out->push_back(static_cast<char>(record.previous.place));
    AppendVarint(record.lineage.depth, out);
    for (size_t level = 0; level < record.lineage.levels(); ++level) {
      AppendVarint(static_cast<uint64_t>(record.lineage.shortcuts[level].revision.value()), out);
      AppendVarint(PackSub(record.lineage.shortcuts[level], has_places), out);
    }
  }
  out->append(*record.kv);
}

bool ReadRecord(std::string_view stored, RecordView* record) {
  if (stored.empty()) return false;
  const uint8_t flags = static_cast<uint8_t>(stored[0]);
  if ((flags & ~(kRecordIsTombstone | kRecordHasPrevious | kRecordHasPlaces)) != 0) return false;
  const bool has_places = (flags & kRecordHasPlaces) != 0;
  if (has_places && (flags & kRecordHasPrevious) == 0) return false;
  stored.remove_prefix(1);
  // Field by field: g++ clears the whole view through the stack or with `rep stos`, which takes longer than the rest.
  record->previous = ChangeId();
  record->previous_bytes = 0;
  record->lineage.depth = 0;
  record->lineage.shortcuts.fill(ChangeId());
  record->tombstone = (flags & kRecordIsTombstone) != 0;
  if ((flags & kRecordHasPrevious) != 0) {
    if (stored.size() < kPreviousBytes) return false;
    record->previous.revision = Revision(static_cast<int64_t>(ReadLittleEndian64(stored.data())));
    record->previous.sub = static_cast<int32_t>(ReadLittleEndian32(stored.data() + 8));
    record->previous_bytes = ReadLittleEndian32(stored.data() + 12);
    if (!record->previous.exists() || !IsValidSub(record->previous.sub)) return false;
    stored.remove_prefix(kPreviousBytes);
    if (has_places) {
      if (stored.empty()) return false;
      record->previous.place = static_cast<uint8_t>(stored[0]);
      if (!CanHaveItsPlace(record->previous)) return false;
      stored.remove_prefix(1);
    }
    if (!TakeVarint(&stored, &record->lineage.depth) || record->lineage.depth == 0) return false;
    for (size_t level = 0; level < record->lineage.levels(); ++level) {
      uint64_t revision, sub;
      if (!TakeVarint(&stored, &revision) || !TakeVarint(&stored, &sub)) return false;
      uint64_t place = 0;
      if (has_places) {
        place = sub % (uint64_t{1} << kPlaceBits);
        sub >>= kPlaceBits;
      }
      if (revision == 0 || revision > INT64_MAX || sub > kSubMax) return false;
      ChangeId& shortcut = record->lineage.shortcuts[level];
      shortcut = {.revision = Revision(static_cast<int64_t>(revision)),
                  .sub = static_cast<int32_t>(sub),
                  .place = static_cast<int32_t>(place)};
      if (!CanHaveItsPlace(shortcut)) return false;
    }
  }
  record->kv = stored;
  return true;
}

std::optional<RecordView> DecodeRecord(std::string_view stored) {
  RecordView record;
  return ReadRecord(stored, &record) ? std::optional(record) : std::nullopt;
}

uint32_t StoredBytes(const Record& record) {
  size_t bytes = kRecordKeyBytes + 1 + record.kv.size();
  if (record.previous.exists()) bytes += PreviousBytes(record.lineage, HasPlaces(record));
  return static_cast<uint32_t>(bytes);
}

size_t ValueBytesOf(uint32_t stored_bytes, const Lineage& lineage, const KeyValueFields& without_value) {
  const size_t previous = lineage.depth > 0 ? PreviousBytes(lineage, /*has_places=*/true) : 0;
  const size_t others = kRecordKeyBytes + 1 + previous + KeyValueBytes(without_value);
  if (stored_bytes <= others + 2) return 0;
  // The field is a tag, a length and the value.
  const size_t with_length = stored_bytes - others - 1;
  size_t length_bytes = 1;
  while (VarintBytes(with_length - length_bytes) > length_bytes) ++length_bytes;
  return with_length - length_bytes;
}

uint32_t StoredBytes(std::string_view stored) { return static_cast<uint32_t>(kRecordKeyBytes + stored.size()); }

size_t CachedBytes(const Record& record) {
  constexpr size_t kAround = 160;  // Slot, table entry and allocations, about.
  return (record.kv == nullptr ? 0 : record.kv.size()) + kAround;
}

}  // namespace keel::storage
