#include "server/member/start/hash_file.h"

#include <algorithm>
#include <functional>
#include "base/bytes.h"
#include "base/sha256.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "storage/volume_pin.h"

namespace keel::server {
namespace {

constexpr size_t kHashSlots = 1024;
constexpr size_t kHashFieldBytes = 8;
constexpr size_t kHashRecordBytes = 4 * kHashFieldBytes;

// Consecutive running hashes give away the checksum of a value, so the digests of an encrypted log are keyed.
std::string DigestOfFields(const std::string& fields, const storage::MasterKey* key) {
  if (key != nullptr) return key->Hmac(fields).substr(0, kHashFieldBytes);
  Sha256 sha;
  sha.Update(fields);
  return sha.Finish().substr(0, kHashFieldBytes);
}

std::string DigestOfHash(uint64_t hash, const storage::MasterKey* key) {
  std::string bytes;
  AppendLittleEndian64(hash, &bytes);
  return DigestOfFields(bytes, key);
}

std::string EncodeHashRecord(const NotedHash& noted) {
  std::string bytes;
  AppendLittleEndian64(noted.entry.index.value(), &bytes);
  AppendLittleEndian64(noted.entry.term.value(), &bytes);
  bytes += noted.digest;
  return bytes + DigestOfFields(bytes, noted.key);
}

const storage::MasterKey* CurrentKeyOf(const storage::Keyring* keys) {
  return keys != nullptr && keys->current.has_value() ? &*keys->current : nullptr;
}

}  // namespace

bool NotedHash::Matches(uint64_t hash) const { return DigestOfHash(hash, key) == digest; }

std::vector<NotedHash> ReadHashFile(const std::string& log_dir, const storage::Keyring& keys) {
  const std::string bytes = ReadSmallFile(log_dir + "/" + kHashFileName).value_or("");
  std::vector<const storage::MasterKey*> candidates = {nullptr, CurrentKeyOf(&keys)};
  for (const storage::MasterKey& key : keys.old) candidates.push_back(&key);
  std::vector<NotedHash> hashes;
  for (size_t at = 0; at + kHashRecordBytes <= bytes.size(); at += kHashRecordBytes) {
    const std::string record = bytes.substr(at, kHashRecordBytes);
    NotedHash noted{.entry = {raft::Term(ReadLittleEndian64(record.data() + kHashFieldBytes)),
                              raft::Index(ReadLittleEndian64(record.data()))},
                    .digest = record.substr(2 * kHashFieldBytes, kHashFieldBytes)};
    for (const storage::MasterKey* const key : candidates) {
      noted.key = key;
      if (EncodeHashRecord(noted) != record) continue;
      hashes.push_back(noted);
      break;
    }
  }
  std::ranges::sort(hashes, std::greater(), [](const NotedHash& each) { return each.entry.index; });
  return hashes;
}

absl::Status HashFileWriter::Note(raft::EntryId entry, uint64_t hash) {
  if (file_ == nullptr) {
    KEEL_ASSIGN_OR_RETURN(file_, storage::VolumePin::OpenOrCreate(path_));
  }
  const std::shared_ptr<const storage::Keyring> keys = storage::KeysFor(path_);
  const storage::MasterKey* const key = CurrentKeyOf(keys.get());
  return file_->Write(entry.index.value() % kHashSlots * kHashRecordBytes,
                      EncodeHashRecord({entry, DigestOfHash(hash, key), key}));
}

}  // namespace keel::server
