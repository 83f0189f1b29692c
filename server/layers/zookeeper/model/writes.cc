#include "server/layers/zookeeper/model/writes.h"

#include <algorithm>

#include "absl/strings/str_format.h"
#include "server/layers/zookeeper/model/acl.h"

namespace keel::server::zookeeper {
namespace {

// The scheme `auth` lets a short request store a long ACL, so the size of a command does not bound these bytes.
constexpr size_t kCreatedAclBytesMax = 8 << 20;

bool HasParent(const std::string& path) {
  return path.find('/') != std::string::npos && path.find('\0') == std::string::npos;
}

bool HasVersion(const Operation& op, int32_t version) { return op.version == kAnyVersion || op.version == version; }

struct CreateMode {
  bool is_ephemeral = false;
  bool is_sequential = false;
  bool has_ttl = false;
};
// The flags of a create are a position in this list. The fifth mode is that of a container.
constexpr CreateMode kCreateModes[] = {{},
                                       {.is_ephemeral = true},
                                       {.is_sequential = true},
                                       {.is_ephemeral = true, .is_sequential = true},
                                       {},
                                       {.has_ttl = true},
                                       {.is_sequential = true, .has_ttl = true}};

}  // namespace

bool CreatesEphemeral(const Operation& write) {
  return write.mode >= 0 && write.mode < std::ssize(kCreateModes) && kCreateModes[write.mode].is_ephemeral;
}

bool Writer::Execute(const Request& request, TreeEdit& edit, Reply* reply) {
  const std::vector<Operation>& operations = request.operations;
  std::string* const out = &reply->body;
  if (request.type != Op::kMulti) {
    reply->error = ExecuteOne(operations[0], edit, out);
    return reply->error == Error::kOk;
  }
  Error error = Error::kOk;
  size_t tried = 0;
  while (error == Error::kOk && tried < operations.size()) {
    const Operation& op = operations[tried++];
    AppendResultHeader(out, IsCreate(op.type) && op.type != Op::kCreate ? Op::kCreate2 : op.type);
    error = edit.work() > work_max_ ? Error::kBadArguments : ExecuteOne(op, edit, out);
  }
  if (error != Error::kOk) {
    out->clear();
    for (size_t i = 1; i < tried; ++i) AppendErrorResult(out, Error::kOk);
    AppendErrorResult(out, error);
    for (size_t i = tried; i < operations.size(); ++i) AppendErrorResult(out, Error::kRuntimeInconsistency);
  }
  AppendEndOfResults(out);
  return error == Error::kOk;
}

Error Writer::ExecuteOne(const Operation& op, TreeEdit& edit, std::string* out) {
  if (IsCreate(op.type)) return Create(op, edit, out);
  if (op.type == Op::kDelete) return Delete(op, edit);
  if (!IsValidPath(op.path)) return Error::kBadArguments;
  const bool sets_acl = op.type == Op::kSetAcl;
  std::optional<std::string> acl = sets_acl ? ResolveAcl(op.acl, command_.client, rules_) : "";
  if (!acl.has_value()) return Error::kInvalidAcl;
  const NodeFacts* const facts = edit.Find(op.path);
  if (facts == nullptr) return Error::kNoNode;
  if (!May(*facts, sets_acl ? kAdmin : op.type == Op::kCheck ? kRead : kWrite)) return Error::kNoAuth;
  if (!HasVersion(op, sets_acl ? facts->node.aversion : facts->node.version)) return Error::kBadVersion;
  if (op.type == Op::kCheck) return Error::kOk;
  sets_acl ? edit.SetAcl(op.path, *std::move(acl)) : edit.SetData(op.path, op.data);
  facts->AppendStat(out);
  return Error::kOk;
}

Error Writer::Create(const Operation& op, TreeEdit& edit, std::string* out) {
  if (op.mode < 0 || op.mode >= std::ssize(kCreateModes)) return Error::kBadArguments;
  const CreateMode& mode = kCreateModes[op.mode];
  const bool is_ttl_valid =
      mode.has_ttl ? op.ttl_millis > 0 && op.ttl_millis <= kTtlMillisMax : op.type != Op::kCreateTtl;
  if (!is_ttl_valid || !HasParent(op.path)) return Error::kBadArguments;
  std::optional<std::string> acl = ResolveAcl(op.acl, command_.client, rules_);
  if (!acl.has_value()) return Error::kInvalidAcl;
  const NodeFacts* const parent = edit.Find(ParentOf(op.path));
  if (parent == nullptr) return Error::kNoNode;
  if (!May(*parent, kCreate)) return Error::kNoAuth;
  const std::string path =
      mode.is_sequential ? absl::StrFormat("%s%010d", op.path, edit.NextSequence(ParentOf(op.path))) : op.path;
  if (!IsValidPath(path)) return Error::kBadArguments;
  if (edit.Find(path) != nullptr) return Error::kNodeExists;
  if (parent->node.kind == Kind::kEphemeral) return Error::kNoChildrenForEphemerals;
  created_acl_bytes_ += acl->size();
  if (created_acl_bytes_ > kCreatedAclBytesMax) return Error::kOverLimit;
  if (mode.is_ephemeral) {
    if (!ephemerals_.has_value()) ephemerals_ = edit.CountEphemerals(command_.session);
    if (++*ephemerals_ > command_.ephemerals_max) return Error::kOverLimit;
  }

  Node node;
  if (mode.is_ephemeral) node = {.kind = Kind::kEphemeral, .owner = command_.session};
  if (mode.has_ttl) node = {.kind = Kind::kTtl, .owner = op.ttl_millis};
  if (op.type == Op::kCreateContainer) node = {.kind = Kind::kContainer};
  node.acl = *std::move(acl);
  const NodeFacts& created = edit.Create(path, std::move(node), op.data);
  Append(out, path);
  if (op.type != Op::kCreate) created.AppendStat(out);
  return Error::kOk;
}

Error Writer::Delete(const Operation& op, TreeEdit& edit) {
  if (!HasParent(op.path) || std::ranges::count(kBuiltInPaths, op.path) > 0) return Error::kBadArguments;
  const NodeFacts* const parent = edit.Find(ParentOf(op.path));
  if (parent == nullptr) return Error::kNoNode;
  if (!May(*parent, kDelete)) return Error::kNoAuth;
  const NodeFacts* const facts = edit.Find(op.path);
  if (facts == nullptr) return Error::kNoNode;
  if (!HasVersion(op, facts->node.version)) return Error::kBadVersion;
  if (facts->children.count > 0) return Error::kNotEmpty;
  edit.Delete(op.path);
  return Error::kOk;
}

bool Writer::May(const NodeFacts& facts, int32_t right) {
  if (facts.node.acl.empty()) return true;
  const auto [verdict, is_new] = verdicts_[right].try_emplace(facts.node.acl);
  if (is_new) verdict->second = Allows(facts.node.acl, command_.client, right, rules_);
  return verdict->second;
}

}  // namespace keel::server::zookeeper
