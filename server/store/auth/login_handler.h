#pragma once

#include <memory>
#include <string>
#include <vector>

#include "proto/etcdserver_auth.pb.h"
#include "server/store/auth/password_checker.h"
#include "server/store/store_parts.h"

namespace keel::server {

// Handles Authenticate, which exchanges a password for a token. Only a process's first login writes to the log. Logins
// in quick succession are batched and share a read index and their socket writes, so that a storm of logins leaves CPU
// for other requests. Thread-safe.
class LoginHandler {
 public:
  // `parts` must outlive the handler.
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
    uint64_t password_revision = 0;  // The revision of the password that was checked.
  };

  // Starts all queued logins with one read index, then waits 5 ms so that the next batch can accumulate.
  void StartBatch();
  void CheckPassword(Login login);
  void IssueToken(Login login);
  // Proposes the public key that verifies this process's tokens. Concurrent logins share one proposal.
  void PublishKey(const std::string& key, Done done);

  const StoreParts& parts_;
  absl::Mutex mu_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  // The list needs no cap, because each entry is an open RPC and the transport limits those.
  std::vector<Login> arrived_ ABSL_GUARDED_BY(mu_);
  std::vector<Done> awaiting_key_ ABSL_GUARDED_BY(mu_);
  PasswordChecker passwords_;
  RunQueue worker_{"logins"};  // Keeps hashing and signing off Raft's threads.
  RunQueue batcher_{"login-batches"};
};

}  // namespace keel::server
