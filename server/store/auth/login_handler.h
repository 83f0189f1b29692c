#pragma once

#include <memory>
#include <string>
#include <vector>

#include "proto/etcdserver_auth.pb.h"
#include "server/store/auth/password_checker.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Authenticate: a token for a password. Only the first login through a process writes to the log. Logins that come in
// quick succession go in batches that share a read point and the writes to their sockets, so that a storm of logins
// leaves the processors to other requests. Thread-safe.
class LoginHandler {
 public:
  // `parts` outlives it.
  LoginHandler(const StoreParts* parts, int bcrypt_cost)
      : parts_(*parts), passwords_(bcrypt_cost, parts->member->clock) {}

  void Authenticate(const Caller& caller, const etcdserverpb::AuthenticateRequest& request,
                    etcdserverpb::AuthenticateResponse* response, Done done);
  // Refuses logins that wait for their password check, and later ones.
  void Stop();
  // Waits for the worker.
  void Join() { worker_.Stop(); }

 private:
  struct Login {
    const etcdserverpb::AuthenticateRequest* request;
    etcdserverpb::AuthenticateResponse* response;
    std::string address;
    Done done;
    uint64_t password_revision = 0;  // Of the password that was checked.
  };

  // Starts the logins that have arrived, and holds the next batch back for a moment.
  void StartBatch();
  void CheckPassword(Login login);
  void IssueToken(Login login);
  // Has the public key of this process's tokens replicated, once for all logins that wait for it.
  void PublishKey(const std::string& key, Done done);

  const StoreParts& parts_;
  absl::Mutex mu_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<Login> arrived_ ABSL_GUARDED_BY(mu_);  // Bounded as the open calls are.
  std::vector<Done> awaiting_key_ ABSL_GUARDED_BY(mu_);
  PasswordChecker passwords_;
  RunQueue worker_{"logins"};  // Hashes and signs, which the threads of Raft must not.
  RunQueue batcher_{"login-batches"};
};

}  // namespace keel::server
