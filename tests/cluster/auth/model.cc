#include "tests/cluster/auth/model.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "proto/etcdserver_auth.pb.h"

namespace keel::test {
namespace {

using google::protobuf::Message;

constexpr char kUnknownUser[] = "9 etcdserver: user name not found";
constexpr char kUnknownRole[] = "9 etcdserver: role name not found";
constexpr char kUnknownLease[] = "5 etcdserver: requested lease not found";

// These read a field by name, and return the default if the message has no such field.
std::string TextField(const Message& message, const char* name) {
  const auto* field = message.GetDescriptor()->FindFieldByName(name);
  return field == nullptr ? "" : message.GetReflection()->GetString(message, field);
}
int64_t NumberField(const Message& message, const char* name) {
  const auto* field = message.GetDescriptor()->FindFieldByName(name);
  return field == nullptr ? 0 : message.GetReflection()->GetInt64(message, field);
}
bool FlagField(const Message& message, const char* name) {
  const auto* field = message.GetDescriptor()->FindFieldByName(name);
  return field != nullptr && message.GetReflection()->GetBool(message, field);
}

struct Operation {
  const char* method;
  const char* response;
  const Message& request;
};
Operation OperationOf(const etcdserverpb::RequestOp& op) {
  if (op.has_request_put()) return {"Put", "response_put", op.request_put()};
  if (op.has_request_range()) return {"Range", "response_range", op.request_range()};
  if (op.has_request_txn()) return {"Txn", "response_txn", op.request_txn()};
  return {"DeleteRange", "response_delete_range", op.request_delete_range()};
}

}  // namespace

const std::vector<std::string>& ModelKeys() {
  static const auto& keys =
      *new std::vector<std::string>{{'\0'}, "a", {'a', '\0'}, "a/", "a/1", "a0", "b", "b/", "b/1", "b0", "\xff"};
  return keys;
}

bool InRange(const std::string& key, const std::string& first, const std::string& end) {
  return end.empty() ? key == first : key >= first && (end == std::string(1, '\0') || key < end);
}

std::string Quoted(const std::string& bytes) { return absl::StrCat("'", absl::CEscape(bytes), "'"); }

bool Model::May(const User& user, const std::string& access, const std::string& key, const std::string& end) const {
  const auto is_granted = [&](const std::string& probe) {
    for (const std::string& role : user.roles) {
      for (const auto& [range, type] : roles_.at(role)) {
        if (absl::StrContains(type, access) && InRange(probe, range.first, range.second)) return true;
      }
    }
    return false;
  };
  // Check each model key, and that key plus a zero byte, which stands for all keys up to the next model key.
  for (const std::string& named : ModelKeys()) {
    for (const std::string& probe : {named, named + '\0'}) {
      if (InRange(probe, key, end) && !is_granted(probe)) return false;
    }
  }
  return true;
}

bool Model::HoldsWithSibling(const std::string& role, const std::string& key, const std::string& end) const {
  return roles_.contains(role) && roles_.at(role).contains({key, end}) &&
         std::ranges::count(roles_.at(role), key, [](const auto& held) { return held.first.first; }) > 1;
}

bool Model::MayOnLease(const User& user, const std::string& access, int64_t lease) const {
  return lease == 0 || std::ranges::all_of(pairs_, [&](const auto& pair) {
           return pair.second.lease != lease || May(user, access, pair.first);
         });
}

bool Model::Allows(const std::string& name, const std::string& method, const Message& request) const {
  const User& user = users_.at(name);
  if (user.roles.contains("root")) return true;
  const std::string key = TextField(request, "key");
  const std::string end = TextField(request, "range_end");
  if (method == "Range" || method == "RangeStream") return May(user, "READ", key, end);
  if (method == "Put" || method == "DeleteRange" || method == "Unlock") {
    return May(user, "WRITE", key, end) && (!FlagField(request, "prev_kv") || May(user, "READ", key, end)) &&
           MayOnLease(user, "WRITE", NumberField(request, "lease"));
  }
  if (const auto* txn = dynamic_cast<const etcdserverpb::TxnRequest*>(&request)) {
    const auto allowed = [&](const auto& op) { return Allows(name, OperationOf(op).method, OperationOf(op).request); };
    return std::all_of(txn->compare().begin(), txn->compare().end(),
                       [&](const auto& each) { return Allows(name, "Range", each); }) &&
           std::all_of(txn->success().begin(), txn->success().end(), allowed) &&
           std::all_of(txn->failure().begin(), txn->failure().end(), allowed);
  }
  if (method == "Leader") return May(user, "READ", TextField(request, "name") + "/", TextField(request, "name") + "0");
  if (method == "LeaseRevoke" || method == "LeaseKeepAlive")
    return MayOnLease(user, "WRITE", NumberField(request, "ID"));
  if (method == "LeaseTimeToLive")
    return !FlagField(request, "keys") || MayOnLease(user, "READ", NumberField(request, "ID"));
  if (method == "LeaseLeases")
    return std::ranges::all_of(leases_, [&](int64_t id) { return MayOnLease(user, "READ", id); });
  if (method == "UserGet") return TextField(request, "name") == name;
  if (method == "RoleGet") return user.roles.contains(TextField(request, "role"));
  return method == "LeaseGrant";
}

std::string Model::Gate(int token, const std::string& method, const Message& request) const {
  if (!enabled_ || method == "Authenticate" || method == "AuthStatus") return kAllowed;
  if (!IsValid(token)) return token == kNoToken ? kNoUser : kBadToken;
  return Allows(tokens_[token], method, request) ? kAllowed : kDenied;
}

std::string Model::ReadOutcome(int token, const std::string& key, const std::string& end) const {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_range_end(end);
  return Gate(token, "Range", request);
}

Model::Expected Model::Execute(int token, const std::string& method, const Message& request) {
  ++requests_;
  const Model before = *this;
  Expected out;
  std::string outcome = Gate(token, method, request);
  if (outcome == kAllowed) {
    outcome = method.starts_with("Lease")  ? OnLeases(method, request, &out)
              : method.starts_with("User") ? OnUsers(method, request, &out)
              : method.starts_with("Role") ? OnRoles(method, request, &out)
              : method.starts_with("Auth") ? OnAuth(method, request, &out)
                                           : OnKeys(method, request, before, &out);
  }
  if (outcome == kAllowed) return out;
  *this = before;
  if (method == "Unlock" || method == "Leader") outcome.replace(0, outcome.find(' '), "2");
  return {outcome};
}

std::string Model::PairText(const std::string& key) const {
  return absl::StrCat("{key:", Quoted(key), " value:", Quoted(pairs_.at(key).value), " lease:", pairs_.at(key).lease,
                      "} ");
}

void Model::Delete(const std::string& key, Expected* out) {
  out->events.emplace_back(key, absl::StrCat("events{type:DELETE kv{key:", Quoted(key), "}} "));
  pairs_.erase(key);
}

std::string Model::OnKeys(const std::string& method, const Message& request, const Model& before, Expected* out) {
  if (method == "Txn") return OnTxn(dynamic_cast<const etcdserverpb::TxnRequest&>(request), before, out);
  const std::string name = TextField(request, "name");
  const std::string key = name.empty() ? TextField(request, "key") : name + "/";
  std::vector<std::string> found;
  for (const auto& [each, pair] : pairs_) {
    if (InRange(each, key, name.empty() ? TextField(request, "range_end") : name + "0")) found.push_back(each);
  }
  if (method == "Leader") {
    if (found.empty()) return "2 election: no leader";
    out->response =
        "kv" + PairText(*std::ranges::min_element(found, {}, [&](const auto& each) { return pairs_[each].created; }));
  } else if (method == "Put") {
    const int64_t lease = NumberField(request, "lease");
    if (lease != 0 && !leases_.contains(lease)) return kUnknownLease;
    if (FlagField(request, "prev_kv") && !found.empty()) out->response += "prev_kv" + PairText(key);
    pairs_[key] = {TextField(request, "value"), lease, found.empty() ? requests_ : pairs_[key].created};
    out->events.emplace_back(key, absl::StrCat("events{kv", PairText(key), "} "));
  } else if (method.starts_with("Range")) {
    absl::StrAppend(&out->response, "count:", found.size(), " ");
    for (const std::string& each : found) out->response += "kvs" + PairText(each);
    if (method == "RangeStream") out->response = "range_response{" + out->response + "}";
  } else {
    if (method == "DeleteRange") absl::StrAppend(&out->response, "deleted:", found.size(), " ");
    for (const std::string& each : found) {
      if (FlagField(request, "prev_kv")) out->response += "prev_kvs" + PairText(each);
      Delete(each, out);
    }
  }
  return kAllowed;
}

// Executes `txn`. Every compare is read as "these keys are absent", the only kind that the test generates.
std::string Model::OnTxn(const etcdserverpb::TxnRequest& txn, const Model& before, Expected* out) {
  bool holds = true;
  for (const etcdserverpb::Compare& compare : txn.compare()) {
    for (const auto& [key, pair] : before.pairs_) holds = holds && !InRange(key, compare.key(), compare.range_end());
  }
  if (holds) out->response += "succeeded:true ";
  for (const etcdserverpb::RequestOp& op : holds ? txn.success() : txn.failure()) {
    const Operation operation = OperationOf(op);
    absl::StrAppend(&out->response, "responses{", operation.response, "{");
    if (std::string outcome = OnKeys(operation.method, operation.request, before, out); outcome != kAllowed)
      return outcome;
    out->response += "}} ";
  }
  return kAllowed;
}

std::string Model::OnLeases(const std::string& method, const Message& request, Expected* out) {
  const int64_t id = NumberField(request, "ID");
  if (method == "LeaseLeases") {
    for (const int64_t each : leases_) absl::StrAppend(&out->response, "leases{ID:", each, "} ");
    return kAllowed;
  }
  if (method == "LeaseGrant" && !leases_.insert(id).second) return "9 etcdserver: lease already exists";
  if (method == "LeaseRevoke" && leases_.erase(id) == 0) return kUnknownLease;
  if (method != "LeaseRevoke") out->response = absl::StrCat("ID:", id);
  for (const auto& [key, pair] : std::map<std::string, Pair>(pairs_)) {
    if (pair.lease == id && method == "LeaseRevoke") Delete(key, out);
    if (pair.lease == id && FlagField(request, "keys")) out->response += " keys:" + Quoted(key);
  }
  return kAllowed;
}

std::string Model::OnUsers(const std::string& method, const Message& request, Expected* out) {
  const std::string name = TextField(request, "name") + TextField(request, "user");
  const std::string role = TextField(request, "role");
  if (method == "UserList") {
    for (const auto& [each, user] : users_) out->response += " users:" + Quoted(each);
    return kAllowed;
  }
  if (method == "UserAdd") {
    if (name.empty()) return kNoUser;
    if (!users_.emplace(name, User{TextField(request, "password"), {}}).second)
      return "9 etcdserver: user name already exists";
  }
  if (enabled_ && name == "root" && (method == "UserDelete" || (method == "UserRevokeRole" && role == "root")))
    return kBadManagement;
  if (!users_.contains(name)) return kUnknownUser;
  User& user = users_[name];
  if (method == "UserGet") {
    for (const std::string& each : user.roles) out->response += " roles:" + Quoted(each);
    return kAllowed;
  }
  if (method == "UserGrantRole" && role != "root" && !roles_.contains(role)) return kUnknownRole;
  if (method == "UserGrantRole" && !user.roles.insert(role).second) return kAllowed;
  if (method == "UserRevokeRole" && user.roles.erase(role) == 0) return "9 etcdserver: role is not granted to the user";
  if (method == "UserChangePassword") user.password = TextField(request, "password");
  if (method == "UserDelete") users_.erase(name);
  if (method == "UserChangePassword" || method == "UserDelete") std::ranges::replace(tokens_, name, std::string());
  ++revision_;
  return kAllowed;
}

std::string Model::OnRoles(const std::string& method, const Message& request, Expected* out) {
  const std::string name = TextField(request, "name") + TextField(request, "role");
  if (method == "RoleList") {
    for (const auto& [each, role] : roles_) out->response += " roles:" + Quoted(each);
    return kAllowed;
  }
  if (method == "RoleAdd" && name.empty()) return "3 etcdserver: role name is empty";
  if (method == "RoleAdd" && !roles_.emplace(name, Role()).second) return "9 etcdserver: role name already exists";
  if (method == "RoleDelete" && name == "root" && enabled_) return kBadManagement;
  if (!roles_.contains(name)) return kUnknownRole;
  Role& role = roles_[name];
  if (method == "RoleGet") {
    for (const auto& [range, type] : name == "root" ? Role{{{"", {'\0'}}, "READWRITE"}} : role) {
      absl::StrAppend(&out->response, "perm{permType:", type, " key:", Quoted(range.first),
                      " range_end:", Quoted(range.second), "} ");
    }
    return kAllowed;
  }
  if (const auto* grant = dynamic_cast<const etcdserverpb::AuthRoleGrantPermissionRequest*>(&request)) {
    role[{grant->perm().key(), grant->perm().range_end()}] = authpb::Permission::Type_Name(grant->perm().permtype());
  }
  if (method == "RoleRevokePermission" &&
      role.erase({TextField(request, "key"), TextField(request, "range_end")}) == 0) {
    return "9 etcdserver: permission is not granted to the role";
  }
  if (method == "RoleDelete") {
    roles_.erase(name);
    for (auto& [each, user] : users_) user.roles.erase(name);
  }
  ++revision_;
  return kAllowed;
}

std::string Model::OnAuth(const std::string& method, const Message& request, Expected* out) {
  if (method == "AuthStatus") {
    out->response = absl::StrCat("enabled:", enabled_ ? "true" : "false", " authRevision:", revision_);
  } else if (method == "Authenticate") {
    const std::string name = TextField(request, "name");
    if (!enabled_) return "9 etcdserver: authentication is not enabled";
    if (!users_.contains(name) || users_[name].password != TextField(request, "password")) return kBadLogin;
    tokens_.push_back(name);
  } else if (method == "AuthEnable") {
    if (!users_.contains("root")) return "9 etcdserver: root user does not exist";
    if (!users_["root"].roles.contains("root")) return "9 etcdserver: root user does not have root role";
    enabled_ = true;
  } else if (std::exchange(enabled_, false)) {
    ++revision_;
    std::ranges::fill(tokens_, std::string());
  }
  return kAllowed;
}

}  // namespace keel::test
