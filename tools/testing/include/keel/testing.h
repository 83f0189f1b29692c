#pragma once

// A real member for an application's tests, with any test framework. Link the CMake target keel::testing.
// docs/application-tests.md has an example.

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "keel/client.h"
#include "keel/session.h"

#ifndef KEEL_INSTALLED_KEELD
// The CMake package defines this as the path of the keeld that is installed beside it.
#define KEEL_INSTALLED_KEELD ""
#endif

namespace keel::testing {

// The settings of a LocalMember.
struct LocalMemberOptions {
  // The program. By default it is $KEELD, or else the one installed with the library, or else the one in PATH.
  std::string keeld = {};
  // Further flags of keeld, other than its name, directory, URLs and TLS. ETCD_* variables are not passed on.
  std::vector<std::string> flags = {};
  // Expiring a session or a lease needs this once the test has enabled authentication.
  std::string root_password = {};
  // The limit for a start, and for expiring a session or a lease.
  absl::Duration timeout = absl::Seconds(30);
};

// A cluster of one keeld process, with a temporary directory and a loopback port of its own, so tests can run in
// parallel. The process ends with the test's process, even after a crash. Thread-compatible.
class LocalMember {
 public:
  // Returns once the member serves. An error includes the end of its log. Leave `installed_keeld` at its default.
  static absl::StatusOr<std::unique_ptr<LocalMember>> Start(const LocalMemberOptions& options = {},
                                                            const char* installed_keeld = KEEL_INSTALLED_KEELD);
  // Kills the member and removes its directory.
  ~LocalMember();
  LocalMember(const LocalMember&) = delete;
  LocalMember& operator=(const LocalMember&) = delete;

  // Returns "127.0.0.1:PORT", which serves gRPC and HTTP.
  const std::string& endpoint() const;
  // Creates a client of this member. `options.endpoints` is replaced.
  absl::StatusOr<std::unique_ptr<Client>> Connect(ClientOptions options = {}) const;

  // Ends a session as its time to live would: first the session is lost, and then its keys and locks are deleted. Both
  // have happened on return, while `on_change` may still be to come. Errors are as for ExpireLease().
  absl::Status ExpireSession(Session& session);
  // Ends a lease without telling its session, which finds out only afterwards. Until then the holder of a lock acts
  // like one that was paused after checking held(). It works during a partition. kNotFound: there is no such lease.
  absl::Status ExpireLease(LeaseId lease);

  // Closes every client connection. Clients can reconnect at once.
  void DropConnections();
  // Holds back all traffic, on open and new connections, without telling anybody. The member keeps running.
  void Partition();
  // Ends a partition. What was held back then arrives late, unless DropConnections() has discarded it.
  void Heal();
  // Kills the member with SIGKILL, and starts it again with the same data and endpoint.
  absl::Status Restart();

  // Returns the temporary directory.
  const std::string& directory() const;
  // Returns all that the member has logged.
  std::string ReadLog() const;

 private:
  struct Parts;
  LocalMember();

  std::unique_ptr<Parts> parts_;
};

}  // namespace keel::testing
