#include "tests/cluster/auth/traffic.h"

#include "absl/strings/str_cat.h"

namespace keel::test {

Step AuthTraffic::Next(const Model& model) {
  if (!model.enabled() && random_.Chance(0.3)) {
    return Pick<Step>(
        {{"UserAdd", "name:'root' password:'p'"}, {"UserGrantRole", "user:'root' role:'root'"}, {"AuthEnable", ""}});
  }
  std::vector<int> roots;
  std::vector<int> others;
  for (int token = 0; token < model.token_count(); ++token) {
    if (model.IsValid(token)) (model.IsRoot(token) ? roots : others).push_back(token);
  }
  const std::string user = Pick({"root", "ann", "bob"});
  const bool lacks_tokens = model.enabled() && (roots.empty() || others.empty());
  // Logins of unknown users are rare, because members slow them down.
  if (random_.Chance(model.PasswordOf(user).empty() ? 0.005 : lacks_tokens ? 0.4 : 0.04)) {
    const std::string password = random_.Chance(0.9) ? model.PasswordOf(user) : "wrong";
    return {"Authenticate", absl::StrCat("name:", Quoted(user), " password:", Quoted(password))};
  }
  const bool administers = random_.Chance(0.3);
  Step step = administers ? Administration() : Use();
  const std::vector<int>& usual = random_.Chance(administers ? 0.85 : 0.15) ? roots : others;
  const int anybody =
      static_cast<int>(random_.Between(Model::kGarbageToken, random_.Chance(0.5) ? -1 : model.token_count() - 1));
  step.token = usual.empty() || random_.Chance(0.08) ? anybody : Pick(usual);
  if (!model.enabled() && random_.Chance(0.7)) step.token = Model::kNoToken;
  return step;
}

Step AuthTraffic::Administration() {
  const std::string user = Quoted(random_.Chance(0.1) ? Pick({"root", ""}) : Pick({"ann", "bob"}));
  const std::string role = Quoted(random_.Chance(0.05) ? Pick({"root", ""}) : Pick({"r1", "r2", "r3"}));
  const std::string password = " password:" + Quoted(Pick({"p", "q"}));
  const std::string range = Range();
  if (random_.Chance(0.01)) return {"AuthDisable", ""};
  if (random_.Chance(0.15)) {
    return Pick<Step>({{"UserDelete", "name:" + user},
                       {"UserChangePassword", "name:" + user + password},
                       {"RoleDelete", "role:" + role},
                       {"UserList", ""},
                       {"RoleList", ""},
                       {"AuthStatus", ""},
                       {"AuthEnable", ""}});
  }
  const Step grant = {
      "RoleGrantPermission",
      absl::StrCat("name:", role, " perm{permType:", Pick({"READ", "WRITE", "READWRITE"}), " ", range, "}")};
  const Step give = {"UserGrantRole", "user:" + user + " role:" + role};
  return Pick<Step>({grant,
                     grant,
                     grant,
                     give,
                     give,
                     {"UserAdd", "name:" + user + password},
                     {"RoleAdd", "name:" + role},
                     {"UserRevokeRole", "name:" + user + " role:" + role},
                     {"RoleRevokePermission", "role:" + role + " " + range},
                     {"UserGet", "name:" + user},
                     {"RoleGet", "role:" + role}});
}

Step AuthTraffic::Use() {
  const std::string lease = absl::StrCat("ID:", random_.Between(1, 2));
  const std::string range = Range();
  bool may_write = true;
  if (random_.Chance(0.25)) return {"Put", Put()};
  if (random_.Chance(0.25)) return {"Txn", Txn(0, &may_write)};
  return Pick<Step>({{"Range", range + Maybe("serializable:true")},
                     {"RangeStream", range},
                     {"DeleteRange", range + Maybe("prev_kv:true")},
                     {"Watch", "create_request{" + range + "}"},
                     {"LeaseGrant", lease + " TTL:3600"},
                     {random_.Chance(0.3) ? "LeaseRevoke" : "LeaseKeepAlive", lease},
                     {"LeaseTimeToLive", lease + Maybe("keys:true")},
                     {"LeaseLeases", ""},
                     {"Unlock", Key()},
                     {"Leader", "name:" + Quoted(Pick({"a", "b"}))}});
}

// Returns a random key range: a single key, an interval, or all keys from some key on.
std::string AuthTraffic::Range() {
  if (random_.Chance(0.3)) return Key();
  const size_t first = random_.Below(ModelKeys().size());
  const size_t end = first + 1 + random_.Below(5);
  return absl::StrCat("key:", Quoted(ModelKeys()[first]),
                      " range_end:", Quoted(ModelKeys()[end < ModelKeys().size() ? end : 0]));
}

std::string AuthTraffic::Put() {
  std::string put = Key();
  absl::StrAppend(&put, " value:'", random_.Below(1000), "'");
  put += Maybe("prev_kv:true");
  return put + Maybe(absl::StrCat("lease:", random_.Between(1, 2)));
}

// Returns a transaction with at most one write, so that no two writes collide.
std::string AuthTraffic::Txn(int depth, bool* may_write) {
  std::string txn = Maybe("compare{target:VERSION version:0 " + Range() + "}");
  for (int64_t ops = random_.Between(1, 2); ops > 0; --ops) {
    txn += random_.Chance(0.7) ? " success{" : " failure{";
    if (depth < 2 && random_.Chance(0.3)) {
      txn += "request_txn{" + Txn(depth + 1, may_write);
    } else if (random_.Chance(0.4) || !std::exchange(*may_write, false)) {
      txn += "request_range{" + Range();
    } else if (random_.Chance(0.7)) {
      txn += "request_put{" + Put();
    } else {
      txn += "request_delete_range{" + Range();
      txn += Maybe("prev_kv:true");
    }
    txn += "}}";
  }
  return txn;
}

}  // namespace keel::test
