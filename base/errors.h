#pragma once

// Defines the errors that clients must tell apart. Inside a member each has an ErrorType, which a front end translates
// into its protocol's error text.

#include <optional>
#include <string>
#include "absl/status/status.h"

namespace keel {

struct ErrorType {
  // Returns a status of this type, with `detail` appended to the text. A front end's translation keeps `detail`.
  absl::Status operator()(absl::string_view detail = "") const;

  absl::StatusCode code;
  const char* text;  // The text is unique, and identifies the type.
};

// Returns the `text` of the ErrorType that created `status`, or nullopt for any other status.
std::optional<std::string> ErrorTypeOf(const absl::Status& status);

// A function that rewrites an error with the message that a protocol's clients expect. Front ends pass one to lower
// layers whose errors reach clients.
using ErrorWording = absl::Status (*)(const absl::Status&);
inline absl::Status KeepWords(const absl::Status& status) { return status; }

namespace errors {

using Code = absl::StatusCode;

// These errors concern the member's state.
inline constexpr ErrorType kStopped{Code::kUnavailable, "the member has stopped"};
inline constexpr ErrorType kNotStarted{Code::kUnavailable, "the member has not started yet"};
inline constexpr ErrorType kNoLeader{Code::kUnavailable, "there is no leader"};
inline constexpr ErrorType kNotLeader{Code::kFailedPrecondition, "this member does not lead"};
inline constexpr ErrorType kTimedOut{Code::kUnavailable, "the request timed out"};
inline constexpr ErrorType kLeaderFailed{Code::kUnavailable, "the request timed out as its leader failed"};
inline constexpr ErrorType kTooManyRequests{Code::kResourceExhausted, "too many requests are waiting"};
inline constexpr ErrorType kRequestTooLarge{Code::kInvalidArgument, "the request is too large"};
inline constexpr ErrorType kNotForLearners{Code::kFailedPrecondition, "only a voter that is up to date serves this"};
inline constexpr ErrorType kBadClientVersion{Code::kInvalidArgument, "the client's version is not UTF-8"};
inline constexpr ErrorType kUnknownCommand{Code::kInvalidArgument, "the command is unknown"};
inline constexpr ErrorType kNoSpace{Code::kResourceExhausted, "the store is full"};
inline constexpr ErrorType kDiskNearlyFull{Code::kResourceExhausted, "the disk of this member is nearly full"};
inline constexpr ErrorType kCorrupt{Code::kDataLoss, "the CORRUPT alarm is raised"};
inline constexpr ErrorType kUnknownAlarmAction{Code::kInvalidArgument, "the alarm action is unknown"};
inline constexpr ErrorType kUnknownAlarmType{Code::kInvalidArgument, "the alarm type is unknown"};
inline constexpr ErrorType kNoScratchDir{Code::kFailedPrecondition, "this member has no place for a snapshot"};

// Keys and watches.
inline constexpr ErrorType kEmptyKey{Code::kInvalidArgument, "the key is empty"};
inline constexpr ErrorType kKeyNotFound{Code::kInvalidArgument, "the key does not exist"};
inline constexpr ErrorType kValueGiven{Code::kInvalidArgument, "a put that keeps the value has one"};
inline constexpr ErrorType kLeaseGiven{Code::kInvalidArgument, "a put that keeps the lease has one"};
inline constexpr ErrorType kBadSortOption{Code::kInvalidArgument, "the sort order is unknown"};
inline constexpr ErrorType kTooManyOperations{Code::kInvalidArgument, "the transaction has too many operations"};
inline constexpr ErrorType kDuplicateKey{Code::kInvalidArgument, "the transaction writes a key twice"};
inline constexpr ErrorType kCompacted{Code::kOutOfRange, "the revision has been compacted"};
inline constexpr ErrorType kFutureRevision{Code::kOutOfRange, "the revision lies in the future"};
inline constexpr ErrorType kEmptyWatchRange{Code::kInvalidArgument, "the watched range is empty"};
inline constexpr ErrorType kDuplicateWatchId{Code::kInvalidArgument, "the watch id is in use"};

// The next three messages are prefixes, to which the caller appends the details.
inline constexpr ErrorType kReplyTooLarge{Code::kResourceExhausted, "the reply is larger than "};
inline constexpr ErrorType kAnswerLost{Code::kResourceExhausted, "the request has been carried out, but "};
inline constexpr ErrorType kRangeChanged{Code::kDataLoss, "the range at revision "};

// Leases, locks and elections.
inline constexpr ErrorType kLeaseNotFound{Code::kNotFound, "the lease does not exist"};
inline constexpr ErrorType kLeaseExists{Code::kFailedPrecondition, "the lease exists already"};
inline constexpr ErrorType kTtlTooLarge{Code::kOutOfRange, "the TTL is too large"};
inline constexpr ErrorType kLeaseLeaderElsewhere{Code::kUnavailable, "another member keeps the leases"};
inline constexpr ErrorType kLeadershipUnconfirmed{Code::kUnknown, "no quorum has confirmed this leader"};
inline constexpr ErrorType kLockLeaseEnded{Code::kUnknown, "the waiter's lease has ended"};
inline constexpr ErrorType kCandidateLeaseEnded{Code::kUnknown, "the candidate's lease has ended"};
inline constexpr ErrorType kNotElected{Code::kUnknown, "the caller does not lead the election"};
inline constexpr ErrorType kNobodyElected{Code::kUnknown, "the election has no leader"};
inline constexpr ErrorType kNoLeaderKey{Code::kUnknown, "the request names no leader key"};

// Users and roles.
inline constexpr ErrorType kAuthNotEnabled{Code::kFailedPrecondition, "authentication is off"};
inline constexpr ErrorType kLoginFailed{Code::kInvalidArgument, "the user or the password is wrong"};
inline constexpr ErrorType kUserHasNoPassword{Code::kUnknown, "the user has no password"};
inline constexpr ErrorType kCannotSign{Code::kUnknown, "the key can only verify tokens"};
inline constexpr ErrorType kInvalidToken{Code::kUnauthenticated, "the token is invalid"};
inline constexpr ErrorType kAuthRevisionOld{Code::kInvalidArgument, "the token is older than the users and roles"};
inline constexpr ErrorType kPermissionDenied{Code::kPermissionDenied, "the caller lacks the right"};
inline constexpr ErrorType kUserNameEmpty{Code::kInvalidArgument, "no user is named"};
inline constexpr ErrorType kRoleNameEmpty{Code::kInvalidArgument, "no role is named"};
inline constexpr ErrorType kUserNotFound{Code::kFailedPrecondition, "the user does not exist"};
inline constexpr ErrorType kRoleNotFound{Code::kFailedPrecondition, "the role does not exist"};
inline constexpr ErrorType kUserExists{Code::kFailedPrecondition, "the user exists already"};
inline constexpr ErrorType kRoleExists{Code::kFailedPrecondition, "the role exists already"};
inline constexpr ErrorType kRoleNotGranted{Code::kFailedPrecondition, "the user does not have the role"};
inline constexpr ErrorType kPermissionNotGranted{Code::kFailedPrecondition, "the role does not have the permission"};
inline constexpr ErrorType kPermissionNotGiven{Code::kInvalidArgument, "no permission is named"};
inline constexpr ErrorType kNoRootUser{Code::kFailedPrecondition, "there is no user root"};
inline constexpr ErrorType kRootLacksRole{Code::kFailedPrecondition, "the user root lacks the role root"};
inline constexpr ErrorType kInvalidAuthManagement{Code::kInvalidArgument, "this change of users is not allowed"};

// Members and versions.
inline constexpr ErrorType kMemberNotFound{Code::kNotFound, "the member does not exist"};
inline constexpr ErrorType kBadPeerUrls{Code::kInvalidArgument, "the peer URLs are invalid"};
inline constexpr ErrorType kPeerUrlsInUse{Code::kFailedPrecondition, "another member has these peer URLs"};
inline constexpr ErrorType kTooFewStarted{Code::kFailedPrecondition, "too few started voters would be left"};
inline constexpr ErrorType kUnhealthy{Code::kUnavailable, "too few voters are connected"};
inline constexpr ErrorType kTooManyLearners{Code::kFailedPrecondition, "there are too many learners"};
inline constexpr ErrorType kNotALearner{Code::kFailedPrecondition, "the member is not a learner"};
inline constexpr ErrorType kLearnerLags{Code::kFailedPrecondition, "the learner has not caught up"};
inline constexpr ErrorType kLearnerAndObserver{Code::kInvalidArgument, "a learner cannot be an observer"};
inline constexpr ErrorType kObserverUnreachable{Code::kFailedPrecondition, "the leader cannot reach the observer"};
inline constexpr ErrorType kObserverInDowngrade{Code::kFailedPrecondition, "a downgrade allows no new observer"};
inline constexpr ErrorType kBadTransferee{Code::kFailedPrecondition, "this member cannot take over"};
inline constexpr ErrorType kTransferTimedOut{Code::kUnknown, "the transfer of leadership timed out"};
inline constexpr ErrorType kDowngradeInProgress{Code::kFailedPrecondition, "a downgrade is enabled"};
inline constexpr ErrorType kMalformedVersion{Code::kInvalidArgument, "the version is malformed"};
inline constexpr ErrorType kBadDowngradeTarget{Code::kInvalidArgument, "no downgrade leads to this version"};
inline constexpr ErrorType kProtocolDowngrade{Code::kUnimplemented, "no release speaks an older protocol"};

// The refusal of a lock during the --lock-grace begins so.
inline constexpr char kLockGraceText[] = "keel: no lock is granted for ";

}  // namespace errors
}  // namespace keel
