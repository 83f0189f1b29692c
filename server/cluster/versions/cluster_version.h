#pragma once

// Computes the cluster version: the lowest version that any member runs, or the target of a downgrade. A feature is
// refused until the cluster version supports it (docs/upgrades.md). Does no I/O.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "proto/keel_cluster.pb.h"
#include "storage/state/state_store.h"

namespace keel::server {

// A version is major * 1000 + minor. Releases that differ only in the third number have the same features.
inline constexpr uint32_t kFirstVersion = 1;  // Encodes 0.1, which is assumed for members that report no version.
uint32_t OwnVersion();
// Parses "0.1", "0.1.3" or "0.1.3-rc.1+build". Returns nullopt for other text, and zero if the numbers are too large.
std::optional<uint32_t> ParseVersion(std::string_view text);
std::string FormatVersion(uint32_t version);  // "0.1"

struct VersionedFeature {
  std::string_view name;
  uint32_t since = 0;
};
inline constexpr VersionedFeature kSizeAndZones = {.name = "joining and zones", .since = 3};
inline constexpr VersionedFeature kUsersAndRoles = {.name = "users and roles", .since = 2};
inline constexpr VersionedFeature kObservers = {.name = "observers", .since = 2};
inline constexpr VersionedFeature kNamespaces = {.name = "namespaces", .since = 2};
inline constexpr VersionedFeature kMigrations = {.name = "migrations from etcd", .since = 3};
inline constexpr VersionedFeature kStaticTokens = {.name = "static tokens", .since = 3};
inline constexpr VersionedFeature kOtherProtocols = {.name = "writes through other protocols than etcd's", .since = 3};
inline constexpr VersionedFeature kPrefixCompaction = {.name = "compactions of a layer's history", .since = 4};
inline constexpr VersionedFeature kRollbacks = {.name = "the end of sessions after a restore", .since = 4};

// Returns true if the member keeps its cluster from kRollbacks.
bool IgnoresRollbacks(const storage::MemberRecord& member);

// The known facts about one member's version.
struct MemberVersion {
  // The member's answer to the latest version query.
  struct Answer {
    std::string release;  // Empty if the member runs version 0.1.
    uint32_t downgrade_target = 0;
  };

  // Returns the version in the member's answer, or else the one recorded in the state. Zero if neither is known.
  uint32_t version() const;

  storage::MemberRecord record;
  std::optional<Answer> answer;
};

// Computes the cluster version. A member whose version is unknown counts as running kFirstVersion.
uint32_t ClusterVersion(std::span<const MemberVersion> members);

// Checks that `feature` may be used. A kFailedPrecondition error names the member or the downgrade that prevents it.
absl::Status CheckFeature(std::span<const MemberVersion> members, const VersionedFeature& feature);
// Checks that a downgrade to `target` may be enabled. Uses etcd's errors where they exist.
absl::Status CheckDowngrade(std::span<const MemberVersion> members, uint32_t target);
// Checks that the downgrade may be cancelled. A member on version 0.1 prevents that, because it would miss the
// cancellation.
absl::Status CheckCancel(std::span<const MemberVersion> members);

// Fills all fields of the response except the header.
void DescribeUpgrade(std::span<const MemberVersion> members, api::UpgradeStatusResponse* response);

}  // namespace keel::server
