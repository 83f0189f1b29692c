#pragma once

#include "server/store/auth/auth_options.h"
#include "server/store/auth/login_handler.h"
#include "server/store/store_parts.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

// etcdserverpb.Auth. `base` outlives it.
class AuthService {
 public:
  AuthService(const ApiBase* base, const AuthOptions& options)
      : base_(base), options_(options), logins_(base, options.bcrypt_cost) {}
  void AddTo(RpcMethods* methods);

  // As those of ApiServices.
  void Stop() { logins_.Stop(); }
  void Join() {
    logins_.Join();
    changes_.Stop();
  }

 private:
  // A linearizable read: read(book, request, response) gives the status.
  template <typename Request, typename Response, typename Read>
  void AddRead(RpcMethods* methods, const char* method, Read read);
  template <typename Request, typename Response>
  void AddChange(RpcMethods* methods, const char* method, auth::Change::Operation operation);
  void AddReads(RpcMethods* methods);

  // Hashes `password` (null: there is none) into the change, and sends that through the log.
  void Change(const Call& call, auth::Change change, const std::string* password, etcdserverpb::ResponseHeader* header,
              Done done);
  absl::Status Prepare(const Call& call, const std::string* password, auth::Change* change) const;

  const ApiBase* const base_;
  const AuthOptions options_;
  LoginHandler logins_;
  WorkerPool changes_{1};  // Runs bcrypt, and waits for other members.
};

}  // namespace keel::server
