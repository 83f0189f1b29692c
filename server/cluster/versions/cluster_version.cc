#include "server/cluster/versions/cluster_version.h"

#include <algorithm>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/errors.h"
#include "base/string_view.h"
#include "base/version.h"

namespace keel::server {
namespace {

constexpr uint32_t kMinorsPerMajor = 1000;
constexpr VersionedFeature kVersionedFeatures[] = {kUsersAndRoles, kObservers,    kNamespaces,    kMigrations,
                                                   kSizeAndZones,  kStaticTokens, kOtherProtocols};

// Returns whether the member affects the cluster version. A non-voter that has never started does not: if its binary is
// too old, it will refuse its first snapshot.
bool CountsForVersion(const MemberVersion& member) {
  const storage::MemberRecord& record = member.record;
  return member.answer.has_value() || !record.name.empty() || record.votes();
}

std::string MemberLabel(const storage::MemberRecord& record) {
  return record.name.empty() ? absl::StrCat(absl::Hex(record.id)) : record.name;
}

uint32_t RecordedTarget(std::span<const MemberVersion> members) {
  uint32_t target = 0;
  for (const MemberVersion& member : members) target = std::max(target, member.record.version.downgrade_target);
  return target;
}

}  // namespace

uint32_t OwnVersion() { return ParseVersion(kVersion).value_or(0); }

std::optional<uint32_t> ParseVersion(std::string_view text) {
  const std::vector<absl::string_view> parts = absl::StrSplit(ToAbsl(text.substr(0, text.find_first_of("-+"))), '.');
  const auto is_number = [](absl::string_view part) {
    return !part.empty() && part.find_first_not_of("0123456789") == absl::string_view::npos;
  };
  int64_t major = 0;
  int64_t minor = 0;
  if (parts.size() < 2 || parts.size() > 3 || !std::all_of(parts.begin(), parts.end(), is_number) ||
      !absl::SimpleAtoi(parts[0], &major) || !absl::SimpleAtoi(parts[1], &minor)) {
    return std::nullopt;
  }
  if (major >= kMinorsPerMajor || minor >= kMinorsPerMajor) return 0;
  return static_cast<uint32_t>(major * kMinorsPerMajor + minor);
}

std::string FormatVersion(uint32_t version) {
  return absl::StrCat(version / kMinorsPerMajor, ".", version % kMinorsPerMajor);
}

uint32_t MemberVersion::version() const {
  if (!answer.has_value()) return record.version.running;
  return answer->release.empty() ? kFirstVersion : ParseVersion(answer->release).value_or(0);
}

uint32_t ClusterVersion(std::span<const MemberVersion> members) {
  const uint32_t target = RecordedTarget(members);
  uint32_t version = target == 0 ? OwnVersion() : target;
  for (const MemberVersion& member : members) {
    if (CountsForVersion(member)) version = std::min(version, std::max(member.version(), kFirstVersion));
  }
  return version;
}

absl::Status CheckFeature(std::span<const MemberVersion> members, const VersionedFeature& feature) {
  const std::string needs =
      absl::StrCat(ToAbsl(feature.name), " need version ", FormatVersion(feature.since), " on every member, and ");
  if (const uint32_t target = RecordedTarget(members); target != 0 && target < feature.since) {
    return absl::FailedPreconditionError(
        absl::StrCat(needs, "a downgrade to ", FormatVersion(target), " is enabled; run keelctl downgrade cancel"));
  }
  for (const MemberVersion& member : members) {
    if (!CountsForVersion(member) || member.version() >= feature.since) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        needs, "member ", MemberLabel(member.record),
        member.version() == 0 ? " does not answer; start or remove it" : " runs an older version; upgrade it"));
  }
  return absl::OkStatus();
}

// A member that has never started does not count, because a restored majority must serve without it.
bool IgnoresRollbacks(const storage::MemberRecord& member) {
  const storage::VersionRecord& version = member.version;
  return (version.running < kRollbacks.since && !member.name.empty()) ||
         (version.downgrade_target != 0 && version.downgrade_target < kRollbacks.since);
}

absl::Status CheckDowngrade(std::span<const MemberVersion> members, uint32_t target) {
  if (RecordedTarget(members) != 0) {
    return errors::kDowngradeInProgress();
  }
  if (target < kFirstVersion || target >= ClusterVersion(members)) {
    return errors::kBadDowngradeTarget();
  }
  for (const MemberVersion& member : members) {
    if (!member.record.observer || target >= kObservers.since) continue;
    return absl::FailedPreconditionError(absl::StrCat("version ", FormatVersion(target),
                                                      " has no observers, and member ", MemberLabel(member.record),
                                                      " is one; remove or promote it"));
  }
  return absl::OkStatus();
}

absl::Status CheckCancel(std::span<const MemberVersion> members) {
  for (const MemberVersion& member : members) {
    if (member.version() != kFirstVersion) continue;
    return absl::FailedPreconditionError(absl::StrCat("member ", MemberLabel(member.record), " runs version ",
                                                      FormatVersion(kFirstVersion),
                                                      " already; upgrade it again, then cancel the downgrade"));
  }
  return absl::OkStatus();
}

void DescribeUpgrade(std::span<const MemberVersion> members, api::UpgradeStatusResponse* response) {
  const uint32_t version = ClusterVersion(members);
  const uint32_t target = RecordedTarget(members);
  response->set_cluster_version(FormatVersion(version));
  if (target != 0) response->set_downgrade_target(FormatVersion(target));
  for (const MemberVersion& member : members) {
    api::UpgradeStatusResponse::Member* const row = response->add_members();
    row->set_id(member.record.id);
    row->set_name(member.record.name);
    row->set_answers(member.answer.has_value());
    if (member.version() != 0) row->set_version(FormatVersion(member.version()));
    if (!member.answer.has_value()) continue;
    if (!member.answer->release.empty()) row->set_version(member.answer->release);
    row->set_ready_for_downgrade(target != 0 && member.answer->downgrade_target == target);
  }
  for (const VersionedFeature& feature : kVersionedFeatures) {
    api::UpgradeStatusResponse::Feature* const row = response->add_features();
    row->set_name(std::string(feature.name));
    row->set_since_version(FormatVersion(feature.since));
    row->set_available(version >= feature.since);
  }
}

}  // namespace keel::server
