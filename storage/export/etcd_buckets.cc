#include "storage/export/etcd_buckets.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <string>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "base/bytes.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "storage/state/auth_book.h"
#include "storage/state/meta_codec.h"
#include "storage/state/varint.h"

namespace keel::storage {
namespace {

// An etcd bucket that is filled from the `meta` entries whose keys start with `prefix`. The prefix is removed.
struct ListBucket {
  std::string_view name;
  std::string_view prefix;
};
constexpr std::array<ListBucket, 3> kListBuckets = {
    {{"lease", kLeasePrefix}, {"authRoles", kRolePrefix}, {"authUsers", kUserPrefix}}};

// etcd's key of a revision: main:u64 "_" sub:u64 in big-endian order, and "t" for a tombstone. It allocates nothing,
// because every record needs one.
class EtcdRevision {
 public:
  explicit EtcdRevision(ChangeId change) {
    const uint64_t main = __builtin_bswap64(static_cast<uint64_t>(change.revision.value()));
    const uint64_t sub = __builtin_bswap64(static_cast<uint64_t>(change.sub));
    std::memcpy(&bytes_[0], &main, sizeof main);
    bytes_[8] = '_';
    std::memcpy(&bytes_[9], &sub, sizeof sub);
    bytes_.back() = 't';
  }

  std::string_view plain() const { return {bytes_.data(), bytes_.size() - 1}; }
  std::string_view tombstone() const { return {bytes_.data(), bytes_.size()}; }

 private:
  std::array<char, 8 + 1 + 8 + 1> bytes_;
};

// Encodes a leasepb.Lease with ID and TTL. It has no remaining TTL, so the lease starts anew, as after a restore in
// Keel.
std::string EncodeEtcdLease(const LeaseRecord& lease) {
  std::string bytes = "\x08";
  AppendVarint(static_cast<uint64_t>(lease.id.value()), &bytes);
  bytes.push_back('\x10');
  AppendVarint(static_cast<uint64_t>(lease.granted_ttl), &bytes);
  return bytes;
}

absl::Status DamagedEntry(std::string_view what) {
  return absl::DataLossError(absl::StrCat("state: the entry of ", ToAbsl(what), " is damaged"));
}

}  // namespace

absl::StatusOr<bool> EtcdBuckets::Step(size_t bytes) {
  if (meta_ == nullptr) {
    KEEL_RETURN_IF_ERROR(AddSettings());
    meta_ = state_.MetaIterator();
  }
  for (const uint64_t end = added_bytes_ + bytes; added_bytes_ < end;) {
    if (!history_.has_value()) {
      KEEL_RETURN_IF_ERROR(AddListed());
    } else if (history_->valid()) {
      KEEL_RETURN_IF_ERROR(AddRecord(*history_));
      history_->Next();
    } else {
      KEEL_RETURN_IF_ERROR(history_->status());
      KEEL_RETURN_IF_ERROR(EndHistory());
      return false;
    }
  }
  return true;
}

void EtcdBuckets::Add(std::string_view key, std::string_view value) {
  encoder_.Add(key, value);
  added_bytes_ += key.size() + value.size();
}

absl::Status EtcdBuckets::AddSettings() {
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> point, state_.GetMeta(kPointKey));
  KEEL_ASSIGN_OR_RETURN(point_, ParsePoint(point.value_or(""), "the checkpoint"));
  // Exports the highest compact revision of any range that is not hidden, because etcd has only one for all keys. At
  // startup, etcd compacts the remaining keys up to that revision.
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> stored_ranges, state_.GetMeta(kCompactRangesKey));
  std::optional<RevisionMap> ranges = RevisionMap::Decode(stored_ranges.value_or(""));
  if (!ranges.has_value()) return DamagedEntry(kCompactRangesKey);
  point_.compact =
      hidden_.CompactRevisionOf({.unbounded = true}, {point_.compact, std::make_shared<RevisionMap>(*ranges)});
  ranges->ForgetUpTo(point_.compact);
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> compaction, state_.GetMeta(kCompactionKey));
  const std::optional<CompactionProgress> progress = compaction ? DecodeCompaction(*compaction) : CompactionProgress();
  if (!progress.has_value()) return DamagedEntry(kCompactionKey);
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> settings, state_.GetMeta(kAuthKey));
  AuthBook auth;
  if (settings.has_value() && auth.Load(kAuthKey, *settings) != true) return DamagedEntry(kAuthKey);

  // These buckets stay empty, because they describe a cluster and a restore makes a new one.
  for (const char* name : {"alarm", "cluster", "members", "members_removed"}) encoder_.BeginBucket(name);

  encoder_.BeginBucket("auth");
  Add("authEnabled", std::string(1, auth.enabled() ? '\1' : '\0'));
  std::string auth_revision;
  AppendBigEndian64(auth.revision(), &auth_revision);
  Add("authRevision", auth_revision);

  // If finishedCompactRev is below scheduledCompactRev, etcd resumes the compaction at startup.
  encoder_.BeginBucket("meta");
  if (progress->finished.value() >= 0)
    Add("finishedCompactRev", EtcdRevision({.revision = progress->finished}).plain());
  if (!ranges->empty()) Add("keelCompactRanges", ranges->Encode());  // Only Keel's restore reads this.
  if (point_.compact.value() >= 0) Add("scheduledCompactRev", EtcdRevision({.revision = point_.compact}).plain());
  return absl::OkStatus();
}

absl::Status EtcdBuckets::AddListed() {
  if (lists_begun_ > 0 && meta_->Valid()) {
    const std::string_view prefix = kListBuckets[lists_begun_ - 1].prefix;
    const std::string_view key = meta_->key();
    if (key.starts_with(prefix)) {
      if (key == prefix) return DamagedEntry(prefix);
      if (prefix == kLeasePrefix) {
        const std::optional<LeaseRecord> lease = DecodeLease(key, meta_->value());
        if (!lease.has_value()) return DamagedEntry(prefix);
        Add(key.substr(prefix.size()), EncodeEtcdLease(*lease));
      } else {
        Add(key.substr(prefix.size()), meta_->value());
      }
      meta_->Next();
      return absl::OkStatus();
    }
  }
  KEEL_RETURN_IF_ERROR(meta_->status("scan of meta"));
  if (lists_begun_ < kListBuckets.size()) {
    const ListBucket& list = kListBuckets[lists_begun_++];
    encoder_.BeginBucket(list.name);
    meta_->Seek(list.prefix);
  } else {
    encoder_.BeginBucket("key");
    history_.emplace(state_.HistIterator(), ChangeId());
  }
  return absl::OkStatus();
}

absl::Status EtcdBuckets::AddRecord(const RecordCursor& at) {
  const ChangeId change = at.change();
  const RecordView& record = at.record();
  last_revision_ = change.revision;
  if (!record.tombstone) {
    Add(EtcdRevision(change).plain(), record.kv);
    return absl::OkStatus();
  }
  // Writes a tombstone with only the key, exactly as etcd does, because HashKV hashes these bytes.
  const std::optional<KeyValueFields> fields = DecodeKeyValue(record.kv);
  if (!fields.has_value()) return DamagedEntry(absl::StrCat("revision ", change.revision.value()));
  Add(EtcdRevision(change).tombstone(), EncodeKeyValue({.key = fields->key}));
  return absl::OkStatus();
}

absl::Status EtcdBuckets::EndHistory() {
  if (last_revision_ == point_.current) return absl::OkStatus();
  // The history may end before the current revision only after a restore with --bump-revision, which also compacts up
  // to that revision. Any other mismatch is damage.
  if (last_revision_ > point_.current || point_.compact != point_.current) {
    return absl::DataLossError(absl::StrCat("state: the history ends at revision ", last_revision_.value(),
                                            " but the applied state is at ", point_.current.value()));
  }
  // Adds a tombstone without a key at the current revision, because etcd's tools read the revision from the last
  // record. HashKV ignores this tombstone.
  Add(EtcdRevision({.revision = point_.current}).tombstone(), "");
  return absl::OkStatus();
}

}  // namespace keel::storage
