#include "server/layers/discovery/model/departures.h"

#include "absl/strings/escaping.h"
#include "base/sha256.h"
#include "server/layers/discovery/model/layout.h"

namespace keel::server::consul {
namespace {

// An entry is the digest of an id and a caller, and that of the id and the host. These sizes are part of the format.
constexpr size_t kDepartureDigestBytes = 8;
constexpr size_t kDepartureBytes = 2 * kDepartureDigestBytes;
constexpr size_t kBucketBytesMax = 32 * kDepartureBytes;
constexpr size_t kBucketDigits = 3;

std::string DepartureDigest(const std::string& id, const std::string& address) {
  Sha256 hash;
  hash.Update(Escape(id) + "/" + address);
  return hash.Finish().substr(0, kDepartureDigestBytes);
}

// The entries whose first digests begin alike, with the newest first.
struct DepartureBucket {
  DepartureBucket(Overlay& keys, const std::string& digest)
      : key(kDeparturePrefix + absl::BytesToHexString(digest).substr(0, kBucketDigits)),
        entries(keys.Get(key).value_or(Overlay::Stored()).value.substr(0, kBucketBytesMax)) {}

  // Removes the entry that begins with `digest`. Returns its second digest, or an empty string if there is none.
  std::string Take(const std::string& digest) {
    for (size_t at = 0; at + kDepartureBytes <= entries.size(); at += kDepartureBytes) {
      if (entries.compare(at, kDepartureDigestBytes, digest) != 0) continue;
      std::string host = entries.substr(at + kDepartureDigestBytes, kDepartureDigestBytes);
      entries.erase(at, kDepartureBytes);
      return host;
    }
    return "";
  }

  std::string key;
  std::string entries;
};

}  // namespace

void NoteDeparture(Overlay& keys, const std::string& id, const std::string& host, const std::string& caller) {
  const std::string digest = DepartureDigest(id, caller);
  DepartureBucket bucket(keys, digest);
  bucket.Take(digest);
  keys.Put(bucket.key, (digest + DepartureDigest(id, host) + bucket.entries).substr(0, kBucketBytesMax));
}

FormerRole FormerRoleOf(Overlay& keys, const consulpb::Registration& instance, const std::string& caller) {
  const std::string digest = DepartureDigest(instance.id(), caller);
  const std::string host = DepartureBucket(keys, digest).Take(digest);
  if (host.empty() || host == DepartureDigest(instance.id(), instance.address())) return FormerRole::kNone;
  return host == digest ? FormerRole::kHost : FormerRole::kManager;
}

}  // namespace keel::server::consul
