#include "server/frontend/etcd/etcd_errors.h"

#include <utility>
#include "absl/strings/str_cat.h"
#include "base/errors.h"

namespace keel::server {
namespace {

// Clients compare these texts, so they must not change.
constexpr std::pair<ErrorType, const char*> kEtcdTexts[] = {
    {errors::kStopped, "etcdserver: server stopped"},
    {errors::kNotStarted, "etcdserver: not started yet"},
    {errors::kNoLeader, "etcdserver: no leader"},
    {errors::kNotLeader, "etcdserver: not leader"},
    {errors::kTimedOut, "etcdserver: request timed out"},
    {errors::kLeaderFailed, "etcdserver: request timed out, possibly due to previous leader failure"},
    {errors::kTooManyRequests, "etcdserver: too many requests"},
    {errors::kRequestTooLarge, "etcdserver: request is too large"},
    {errors::kNotForLearners, "etcdserver: rpc not supported for learner"},
    {errors::kBadClientVersion, "etcdserver: invalid client api version"},
    {errors::kUnknownCommand, "etcdserver: unknown method"},
    {errors::kNoSpace, "etcdserver: mvcc: database space exceeded"},
    {errors::kDiskNearlyFull, "etcdserver: the disk of this member is nearly full"},
    {errors::kCorrupt, "etcdserver: corrupt cluster"},
    {errors::kUnknownAlarmAction, "etcdserver: unknown alarm action"},
    {errors::kUnknownAlarmType, "etcdserver: unknown alarm type"},
    {errors::kNoScratchDir, "etcdserver: this member has no place for a snapshot"},
    {errors::kEmptyKey, "etcdserver: key is not provided"},
    {errors::kKeyNotFound, "etcdserver: key not found"},
    {errors::kValueGiven, "etcdserver: value is provided"},
    {errors::kLeaseGiven, "etcdserver: lease is provided"},
    {errors::kBadSortOption, "etcdserver: invalid sort option"},
    {errors::kTooManyOperations, "etcdserver: too many operations in txn request"},
    {errors::kDuplicateKey, "etcdserver: duplicate key given in txn request"},
    {errors::kCompacted, "etcdserver: mvcc: required revision has been compacted"},
    {errors::kFutureRevision, "etcdserver: mvcc: required revision is a future revision"},
    {errors::kEmptyWatchRange, "mvcc: watcher range is empty"},
    {errors::kDuplicateWatchId, "mvcc: duplicate watch ID provided on the WatchStream"},
    {errors::kReplyTooLarge, "etcdserver: the reply is larger than "},
    {errors::kAnswerLost, "etcdserver: the request has been carried out, but "},
    {errors::kRangeChanged, "etcdserver: the range at revision "},
    {errors::kLeaseNotFound, "etcdserver: requested lease not found"},
    {errors::kLeaseExists, "etcdserver: lease already exists"},
    {errors::kTtlTooLarge, "etcdserver: too large lease TTL"},
    {errors::kLeaseLeaderElsewhere, "etcdserver: not leader"},
    {errors::kLeadershipUnconfirmed, "not a primary lessor"},
    {errors::kLockLeaseEnded, "mutex: session is expired"},
    {errors::kCandidateLeaseEnded, "election: session is expired"},
    {errors::kNotElected, "election: not leader"},
    {errors::kNobodyElected, "election: no leader"},
    {errors::kNoLeaderKey, "\"leader\" field must be provided"},
    {errors::kAuthNotEnabled, "etcdserver: authentication is not enabled"},
    {errors::kLoginFailed, "etcdserver: authentication failed, invalid user ID or password"},
    {errors::kUserHasNoPassword, "auth: authentication failed, password was given for no password user"},
    {errors::kCannotSign, "auth: token signing attempted with verify-only key"},
    {errors::kInvalidToken, "etcdserver: invalid auth token"},
    {errors::kAuthRevisionOld, "etcdserver: revision of auth store is old"},
    {errors::kPermissionDenied, "etcdserver: permission denied"},
    {errors::kUserNameEmpty, "etcdserver: user name is empty"},
    {errors::kRoleNameEmpty, "etcdserver: role name is empty"},
    {errors::kUserNotFound, "etcdserver: user name not found"},
    {errors::kRoleNotFound, "etcdserver: role name not found"},
    {errors::kUserExists, "etcdserver: user name already exists"},
    {errors::kRoleExists, "etcdserver: role name already exists"},
    {errors::kRoleNotGranted, "etcdserver: role is not granted to the user"},
    {errors::kPermissionNotGranted, "etcdserver: permission is not granted to the role"},
    {errors::kPermissionNotGiven, "etcdserver: permission not given"},
    {errors::kNoRootUser, "etcdserver: root user does not exist"},
    {errors::kRootLacksRole, "etcdserver: root user does not have root role"},
    {errors::kInvalidAuthManagement, "etcdserver: invalid auth management"},
    {errors::kMemberNotFound, "etcdserver: member not found"},
    {errors::kBadPeerUrls, "etcdserver: given member URLs are invalid"},
    {errors::kPeerUrlsInUse, "etcdserver: Peer URLs already exists"},
    {errors::kTooFewStarted, "etcdserver: re-configuration failed due to not enough started members"},
    {errors::kUnhealthy, "etcdserver: unhealthy cluster"},
    {errors::kTooManyLearners, "etcdserver: too many learner members in cluster"},
    {errors::kNotALearner, "etcdserver: can only promote a learner member"},
    {errors::kLearnerLags, "etcdserver: can only promote a learner member which is in sync with leader"},
    {errors::kLearnerAndObserver, "etcdserver: a member is either a learner or an observer"},
    {errors::kObserverUnreachable,
     "etcdserver: can only promote an observer that is running and that the leader reaches"},
    {errors::kObserverInDowngrade,
     "etcdserver: no observer can be added while a downgrade is enabled; run keelctl downgrade cancel"},
    {errors::kBadTransferee, "etcdserver: bad leader transferee"},
    {errors::kTransferTimedOut, "etcdserver: request timed out, leader transfer took too long"},
    {errors::kDowngradeInProgress, "etcdserver: cluster has a downgrade job in progress"},
    {errors::kMalformedVersion, "etcdserver: wrong downgrade target version format"},
    {errors::kBadDowngradeTarget, "etcdserver: invalid downgrade target version"},
    {errors::kProtocolDowngrade, "etcdserver: downgrades are not supported by this release"},
};

}  // namespace

absl::Status InEtcdWords(const absl::Status& status) {
  const std::optional<std::string> type = ErrorTypeOf(status);
  if (!type.has_value()) return status;
  return {status.code(), absl::StrCat(EtcdTextOf(*type), status.message().substr(type->size()))};
}

std::string EtcdTextOf(std::string_view text) {
  for (const auto& [type, worded] : kEtcdTexts) {
    if (text == type.text) return worded;
  }
  return std::string(text);
}

}  // namespace keel::server
