#pragma once

// A member's directory on disk, and who it belongs to:
//
//   <data-dir>/            0700
//     MEMBER               identity: format, cluster id, member id, name, the directory's own id, and how many times a
//                          member was started on it (text; always replaced as a whole)
//     MEMBER.copy          the same, in case MEMBER is damaged
//     VOTE                 see log/vote_file.h
//     OUTGROWN             an empty file: the flags for a first start do not describe the member any more
//     ADVERTISED           the server's; see server/cluster/membership/own_address.h
//     JOIN, former-*/      the server's; see server/member/joining/join_file.h
//     LOCK                 held while a process uses the directory
//     log/                 the Raft log
//     state/               the state machine
//     state/incoming/      snapshots on their way in or out; emptied at start
//
// `log` and `state` may be file systems of their own, or links to directories elsewhere.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace keel::storage {

class MemberDisk;

inline constexpr char kIdentityName[] = "MEMBER";
inline constexpr char kDirLockName[] = "LOCK";
// The data of a former member stays in the directory under a name that begins with this.
inline constexpr char kFormerDataPrefix[] = "former-";

// What an operator does about a member that cannot be repaired.
inline constexpr char kLostMemberAdvice[] =
    "If a majority is running, use `keelctl member replace`; otherwise restore all members from one backup "
    "(docs/operations.md)";

struct MemberIdentity {
  uint64_t cluster_id = 0;
  uint64_t member_id = 0;
  std::string name;
  // The directory's own: a random number that no other has, and a count of starts. Whoever is told them can tell this
  // directory from another under the same member id, and from an older copy of itself.
  uint64_t directory_id = 0;  // 0: not chosen yet.
  uint64_t starts = 0;
  // The directory may hold encrypted files. The member file then has a format that versions before 0.3 refuse.
  bool is_encrypted = false;

  friend bool operator==(const MemberIdentity&, const MemberIdentity&) = default;
};

// Owns the lock for as long as it lives.
class DataDir {
 public:
  // Creates the directory when missing (and nothing else in it but LOCK). kFailedPrecondition: another process holds
  // it, or it is of a newer format; kPermissionDenied, kResourceExhausted (disk full), kDataLoss (unreadable identity):
  // the message says which path and what to do.
  static absl::StatusOr<std::unique_ptr<DataDir>> Open(const std::string& path, const std::string& wal_dir = "");
  // Returns true if a process holds the lock of the directory.
  static bool IsInUse(const std::string& path);
  // Whether a member's identity lies in the directory `path`, which need not exist. Creates nothing. An error, as of
  // Open(), is no "no": who took it for one would take a member for a new one.
  static absl::StatusOr<bool> HasIdentity(const std::string& path);
  // The identity that lies there, as of Open(); nullopt: none. Changes nothing, whoever uses the directory.
  static absl::StatusOr<std::optional<MemberIdentity>> ReadIdentity(const std::string& path);
  // Writes both member files of a directory that has no sound one, and keeps the damaged ones. Fails like Open().
  static absl::Status RestoreIdentity(const std::string& path, const MemberIdentity& identity);
  // Removes what a member that was killed had not finished and nobody will read: it may be what fills the disk. Nothing
  // while another process uses the directory; what cannot be removed stays.
  static void RemoveLeftovers(const std::string& path);
  virtual ~DataDir() = default;

  // nullopt: not bootstrapped yet.
  virtual const std::optional<MemberIdentity>& identity() const = 0;
  // Written last in a bootstrap: a directory without it is not a member's yet and may be bootstrapped again. Chooses
  // the directory's id when it is 0.
  virtual absl::Status WriteIdentity(const MemberIdentity& identity) = 0;
  // The flags for a first start need not fit: the directory was made from a snapshot, the member was added to a running
  // cluster, or its URLs were changed. Durable. Thread-safe.
  virtual bool has_outgrown_flags() const = 0;
  virtual absl::Status OutgrowFlags() = 0;
  // Counts one more start, or raises the count to `at_least`, durably. Before anything is promised to anybody.
  // REQUIRES: identity().
  virtual absl::Status CountStart(uint64_t at_least) = 0;
  // Sets a damaged member file or copy aside and writes it anew. Returns what was wrong; empty: nothing.
  // REQUIRES: identity().
  virtual absl::StatusOr<std::string> RepairIdentity() = 0;
  // Sets MemberIdentity::is_encrypted durably. It may overlap RepairIdentity(). REQUIRES: identity().
  virtual absl::Status SetEncrypted(bool is_encrypted) = 0;

  virtual std::string log_dir() const = 0;
  virtual std::string state_dir() const = 0;
  // On the file system of the state, into which a snapshot is moved as a whole, and out of which one is linked.
  virtual std::string incoming_dir() const = 0;
  // What log and state are written to.
  virtual MemberDisk& disk() = 0;
  virtual const std::string& path() const = 0;
};

}  // namespace keel::storage
