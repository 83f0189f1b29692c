// Input: a snapshot of etcd, in one of two forms.
//   "P" and the pages of a bbolt file, whose checksums are then repaired. This form tests the B+ tree reader.
//   Records of bucket, key size, key and value, which are put into a valid bbolt file. This form tests the import.

#include <map>

#include "base/bytes.h"
#include "base/check.h"
#include "base/sha256.h"
#include "proto/auth.pb.h"
#include "proto/kv.pb.h"
#include "storage/import/bbolt_image.h"
#include "storage/import/etcd_snapshot.h"
#include "storage/state/apply_batch.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/memory_state.h"
#include "tests/proof/fuzz/mutation.h"
#include "tests/proof/fuzz/target.h"
#include "tests/unit/storage/import/bbolt_writer.h"

namespace keel::fuzz {
namespace etcd_target {

using storage::BboltImage;
using storage::BboltPairs;

constexpr char kPages = 'P';
constexpr size_t kPageBytes = 512;
enum Bucket : uint8_t { kKey, kLease, kMeta, kAuth, kUsers, kRoles };
constexpr const char* kBuckets[] = {"key", "lease", "meta", "auth", "authUsers", "authRoles"};

std::string WithMetaChecksums(std::string_view pages) {
  constexpr size_t kMetaAt = 16, kSummedBytes = 56;
  std::string file(pages);
  file.resize((file.size() + kPageBytes - 1) / kPageBytes * kPageBytes);
  for (size_t page = 0; page < std::min(file.size(), 2 * kPageBytes); page += kPageBytes) {
    uint64_t fnv = 0xcbf29ce484222325u;
    for (const char c : file.substr(page + kMetaAt, kSummedBytes))
      fnv = (fnv ^ static_cast<uint8_t>(c)) * 0x100000001b3u;
    Overwrite64(&file, page + kMetaAt + kSummedBytes, fnv);
  }
  return file;
}

std::map<std::string, BboltPairs> BucketsOf(std::string_view input) {
  std::map<std::string, BboltPairs> buckets;
  for (const std::string& record : SplitRecords(input)) {
    std::string_view rest = record;
    BboltPairs& bucket = buckets[kBuckets[TakeByte(&rest) % std::size(kBuckets)]];
    const size_t key_bytes = TakeByte(&rest);
    if (key_bytes <= rest.size()) bucket[std::string(rest.substr(0, key_bytes))] = rest.substr(key_bytes);
  }
  return buckets;
}

BboltPairs ReadBucket(const std::string& file, const std::string& name) {
  const absl::StatusOr<BboltImage> image = BboltImage::Open(file);
  KEEL_CHECK_OK(image);
  BboltPairs pairs;
  KEEL_CHECK_OK(image->ForEach(name, [&](std::string_view key, std::string_view value, uint64_t offset) {
    KEEL_CHECK(std::string_view(file).substr(offset).starts_with(key));
    pairs.emplace(key, value);
    return absl::OkStatus();
  }));
  return pairs;
}

std::string FileOfRecords(std::string_view input) {
  const std::map<std::string, BboltPairs> buckets = BucketsOf(input);
  storage::BboltWriter writer(kPageBytes);
  for (const auto& [name, pairs] : buckets) writer.AddBucket(name, pairs, 3);
  std::string file = writer.Finish();
  for (const auto& [name, pairs] : buckets) KEEL_CHECK(ReadBucket(file, name) == pairs) << name;
  return file;
}

// Checks that `store` has the last value of every key that is not deleted in `file`.
void CheckPairs(const std::string& file, const storage::StateStore& store) {
  BboltPairs expected;
  for (const auto& [revision, encoded] : ReadBucket(file, "key")) {
    mvccpb::KeyValue pair;
    KEEL_CHECK(pair.ParseFromString(encoded));
    const bool is_tombstone = revision.size() > 17;
    if (is_tombstone) {
      expected.erase(pair.key());
    } else if (!encoded.empty()) {
      expected[pair.key()] = pair.value();
    }
  }
  BboltPairs imported;
  const etcdserverpb::RangeResponse pairs = AllPairs(store);
  for (const mvccpb::KeyValue& pair : pairs.kvs()) imported[pair.key()] = pair.value();
  KEEL_CHECK(imported == expected);
}

// Writes every key again and revokes every lease.
void CheckWrites(storage::StateStore* store) {
  const storage::Revision before = store->current_revision();
  const etcdserverpb::RangeResponse pairs = AllPairs(*store);
  const std::vector<storage::LeaseRecord> leases = store->Leases();
  storage::ApplyBatch batch = store->BeginBatch();
  batch.BeginEntry({.index = 2, .term = 1});
  etcdserverpb::PutRequest put;
  put.set_key("new key");
  KEEL_CHECK_OK(batch.Put(put, nullptr));
  put.set_ignore_value(true);
  put.set_ignore_lease(true);
  for (const mvccpb::KeyValue& pair : pairs.kvs()) {
    put.set_key(pair.key());
    KEEL_CHECK_OK(batch.Put(put, nullptr));
  }
  batch.EndEntry();
  batch.BeginEntry({.index = 3, .term = 1});
  for (const storage::LeaseRecord& lease : leases) KEEL_CHECK_OK(batch.LeaseRevoke(lease.id));
  batch.EndEntry();
  KEEL_CHECK_OK(batch.Commit());
  KEEL_CHECK_GT(store->current_revision(), before);
}

bool Run(std::string_view input) {
  const std::string file = input.starts_with(kPages) ? WithMetaChecksums(input.substr(1)) : FileOfRecords(input);
  Sha256 digest;
  digest.Update(file);
  const auto medium = std::make_shared<storage::MemoryMedium>();
  const auto imported = storage::ImportEtcdSnapshot(file + digest.Finish(), "/imported", {}, medium);
  if (!imported.ok()) {
    KEEL_CHECK(absl::IsDataLoss(imported.status()) || absl::IsInvalidArgument(imported.status())) << imported.status();
    return false;
  }
  // A member must be able to work with any state that the import accepts.
  std::unique_ptr<storage::StateStore> store = OpenState(medium);
  KEEL_CHECK_OK(store->Install("/imported"));
  KEEL_CHECK_EQ(store->current_revision(), imported->current);
  CheckPairs(file, *store);
  CheckWrites(store.get());
  CheckStateSurvivesRestart(std::move(store), medium);
  return true;
}

void MutateRecord(std::string* record, Random* random) {
  if (record->size() < 2 || record->starts_with(kPages)) return;
  const size_t value_at = 2 + static_cast<uint8_t>((*record)[1]);
  mvccpb::KeyValue pair;
  authpb::User user;
  authpb::Role role;
  if (record->front() == kKey) MutateEncodedField(&pair, value_at, record, random);
  if (record->front() == kUsers) MutateEncodedField(&user, value_at, record, random);
  if (record->front() == kRoles) MutateEncodedField(&role, value_at, record, random);
}

std::string Record(Bucket bucket, const std::string& key, const std::string& value) {
  return WithByte(bucket, WithByte(key.size(), key + value));
}

std::string Number(uint64_t number) {
  std::string bytes;
  AppendBigEndian64(number, &bytes);
  return bytes;
}

// Returns the input record for one change of a key. A `version` of 0 makes a tombstone.
std::string Change(int revision, int sub, const char* key, int create, int version, int lease = 0) {
  mvccpb::KeyValue pair;
  pair.set_key(key);
  if (version > 0) {
    pair.set_value("value");
    pair.set_create_revision(create);
    pair.set_mod_revision(revision);
    pair.set_version(version);
    pair.set_lease(lease);
  }
  return Record(kKey, Number(revision) + "_" + Number(sub) + (version > 0 ? "" : "t"), pair.SerializeAsString());
}

std::vector<std::string> Seeds() {
  const std::string keys = JoinRecords({Change(3, 0, "a", 2, 2), Change(4, 0, "b", 4, 1, 7), Change(4, 1, "c", 4, 1),
                                        Change(5, 0, "a", 2, 3), Change(6, 0, "b", 0, 0), Change(7, 0, "b", 7, 1, 7),
                                        Record(kLease, Number(7), "\x08\x07\x10\x3c"),
                                        Record(kMeta, "finishedCompactRev", Number(4) + "_" + Number(0))});
  authpb::User user;
  user.set_name("root");
  user.add_roles("a");
  authpb::Role role;
  role.set_name("a");
  role.add_keypermission()->set_key("a");
  const std::string users = JoinRecords(
      {Change(2, 0, "a", 2, 1), Record(kAuth, "authEnabled", "\1"), Record(kAuth, "authRevision", Number(5)),
       Record(kUsers, "root", user.SerializeAsString()), Record(kRoles, "a", role.SerializeAsString())});
  storage::BboltWriter writer(kPageBytes);
  for (const auto& [name, pairs] : BucketsOf(keys)) writer.AddBucket(name, pairs, name == "key" ? 3 : 0);
  return {keys, users, WithByte(kPages, writer.Finish())};
}

}  // namespace etcd_target

Target EtcdDatabaseTarget() {
  return {"etcd_database", &etcd_target::Seeds, &etcd_target::Run, &etcd_target::MutateRecord};
}

}  // namespace keel::fuzz
