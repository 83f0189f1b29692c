#pragma once

// The cluster version: the newest version of Keel that every member runs, or the target of a downgrade. A feature that
// an older member could not apply is refused until the cluster version has reached it. Pure; docs/upgrades.md is the
// operator's page.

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
inline constexpr uint32_t kFirstVersion = 1;  // 0.1, which does not tell its version.
uint32_t OwnVersion();
// Of "0.1", "0.1.3" or "0.1.3-rc.1+build". nullopt: not a version; 0: numbers beyond any version's.
std::optional<uint32_t> ParseVersion(std::string_view text);
std::string FormatVersion(uint32_t version);  // "0.1"

struct VersionedFeature {
  std::string_view name;
  uint32_t since = 0;
};
inline constexpr VersionedFeature kUsersAndRoles = {.name = "users and roles", .since = 2};
inline constexpr VersionedFeature kObservers = {.name = "observers", .since = 2};
inline constexpr VersionedFeature kNamespaces = {.name = "namespaces", .since = 2};

// What is known of one member's version.
struct MemberVersion {
  // What the member has answered just now.
  struct Answer {
    std::string release;  // Empty: version 0.1.
    uint32_t downgrade_target = 0;
  };

  // By the answer, else by the record. 0: not known.
  uint32_t version() const;

  storage::MemberRecord record;
  std::optional<Answer> answer;
};

// A member whose version is not known counts as running the first one.
uint32_t ClusterVersion(std::span<const MemberVersion> members);

// kFailedPrecondition names the member or the downgrade that holds `feature` back.
absl::Status CheckFeature(std::span<const MemberVersion> members, const VersionedFeature& feature);
// Whether a downgrade to `target` may be enabled; etcd's errors where etcd has one.
absl::Status CheckDowngrade(std::span<const MemberVersion> members, uint32_t target);
// Whether the downgrade may be cancelled: a member that runs version 0.1 would not learn of that.
absl::Status CheckCancel(std::span<const MemberVersion> members);

// Everything but the header.
void DescribeUpgrade(std::span<const MemberVersion> members, api::UpgradeStatusResponse* response);

}  // namespace keel::server
