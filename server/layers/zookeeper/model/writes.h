#pragma once

#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/model/commands.h"
#include "server/layers/zookeeper/model/tree.h"

namespace keel::server::zookeeper {

// A reply without its xid.
struct Reply {
  int64_t zxid = 0;
  Error error = Error::kOk;
  std::string body = {};

  static auto Fields(auto& self) { return std::tie(self.zxid, self.error, self.body); }
};

// Checks and executes the writes of one command. The order of the checks is ZooKeeper's, since it decides the error.
class Writer {
 public:
  // A multi fails once TreeEdit::work() exceeds `work_max`.
  Writer(const Writes* command, int64_t work_max, AclRules rules)
      : command_(*command), work_max_(work_max), rules_(rules) {}

  // Fills in the reply's error and body. Returns false if `edit` must be dropped. REQUIRES: IsWrite(request.type).
  bool Execute(const Request& request, TreeEdit& edit, Reply* reply);

 private:
  // These append the result to `out` if they succeed.
  Error ExecuteOne(const Operation& op, TreeEdit& edit, std::string* out);
  Error Create(const Operation& op, TreeEdit& edit, std::string* out);
  Error Delete(const Operation& op, TreeEdit& edit);
  bool May(const NodeFacts& facts, int32_t right);

  const Writes& command_;
  const int64_t work_max_;
  const AclRules rules_;
  size_t created_acl_bytes_ = 0;
  std::optional<int64_t> ephemerals_;  // The session's nodes at the first ephemeral create, plus the attempts since.
  // A long multi would hold up apply if it evaluated a long ACL for each operation.
  std::map<int32_t, std::map<std::string, bool>> verdicts_;  // By right and ACL.
};

bool CreatesEphemeral(const Operation& write);

}  // namespace keel::server::zookeeper
