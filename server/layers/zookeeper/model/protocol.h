#pragma once

// The numbers and requests of ZooKeeper's client protocol.

#include <string>
#include <vector>
#include "server/layers/zookeeper/model/jute.h"

namespace keel::server::zookeeper {

enum class Op : int32_t {
  kCloseSession = -11,
  kCreateSession = -10,  // It occurs only in ZooKeeper's log.
  kError = -1,
  kCreate = 1,
  kDelete = 2,
  kExists = 3,
  kGetData = 4,
  kSetData = 5,
  kGetAcl = 6,
  kSetAcl = 7,
  kGetChildren = 8,
  kSync = 9,
  kPing = 11,
  kGetChildren2 = 12,
  kCheck = 13,
  kMulti = 14,
  kCreate2 = 15,
  kReconfig = 16,
  kCheckWatches = 17,
  kRemoveWatches = 18,
  kCreateContainer = 19,
  kDeleteContainer = 20,  // It occurs only in ZooKeeper's log.
  kCreateTtl = 21,
  kMultiRead = 22,
  kAuth = 100,
  kSetWatches = 101,
  kSasl = 102,
  kGetEphemerals = 103,
  kGetAllChildrenNumber = 104,
  kSetWatches2 = 105,
  kAddWatch = 106,
  kWhoAmI = 107,
};

enum class Error : int32_t {
  kOk = 0,
  kRuntimeInconsistency = -2,
  kMarshalling = -5,
  kUnimplemented = -6,
  kBadArguments = -8,
  kNoNode = -101,
  kNoAuth = -102,
  kBadVersion = -103,
  kNoChildrenForEphemerals = -108,
  kNodeExists = -110,
  kNotEmpty = -111,
  kInvalidAcl = -114,
  kAuthFailed = -115,
  kNoWatcher = -121,
  kReconfigDisabled = -123,
  kLoginRequired = -124,
  // QuotaExceeded came with ZooKeeper 3.7, and ends some older clients for good.
  kOverLimit = kBadArguments,
};

enum class EventType : int32_t { kCreated = 1, kDeleted = 2, kDataChanged = 3, kChildrenChanged = 4 };

inline constexpr int32_t kAnyVersion = -1;
inline constexpr size_t kPasswordBytes = 16;
inline constexpr int64_t kTtlMillisMax = (int64_t{1} << 40) - 1;

// An identity that a connection has proven, or that an ACL names.
struct Identity {
  std::string scheme;
  std::string id;

  static auto Fields(auto& self) { return std::tie(self.scheme, self.id); }
  friend bool operator==(const Identity&, const Identity&) = default;
};
using Identities = std::vector<Identity>;

struct AclEntry {
  int32_t rights = 0;
  Identity who;

  static auto Fields(auto& self) { return std::tie(self.rights, self.who); }
  friend bool operator==(const AclEntry&, const AclEntry&) = default;
};
using Acl = std::vector<AclEntry>;

// A request about one path. The type decides which fields count.
struct Operation {
  Op type = Op::kError;
  std::string path = {};
  Data data = {};
  Acl acl = {};
  int32_t version = kAnyVersion;
  int32_t mode = 0;  // The flags of a create, or the kind of a watch.
  int64_t ttl_millis = -1;
  bool watches = false;
};

struct Request {
  Op type = Op::kError;
  std::vector<Operation> operations;  // Only multi and multiRead may have another number than one.
};

bool IsCreate(Op type);
bool IsWrite(Op type);

// Parses the type and the body of a request about paths. The error is kUnimplemented or kMarshalling.
Error ParseRequest(std::string_view bytes, Request* request);

// These build the reply to multi and multiRead.
inline void AppendResultHeader(std::string* out, Op type) { Append(out, type, false, Error::kOk); }
inline void AppendErrorResult(std::string* out, Error error) { Append(out, Op::kError, false, error, error); }
inline void AppendEndOfResults(std::string* out) { Append(out, Op::kError, true, -1); }

inline constexpr size_t kSequenceDigits = 10;
// These take a path or a node's key. The number is negative if there is none.
int64_t SequenceOf(std::string_view name);
inline bool HasSequence(std::string_view name) { return SequenceOf(name) >= 0; }

bool IsValidPath(std::string_view path);
// REQUIRES: the path has a slash.
std::string ParentOf(std::string_view path);

}  // namespace keel::server::zookeeper
