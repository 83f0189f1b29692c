// Tests the rights that each request needs. Cases with the prefix S reproduce published failures of other stores
// (README.md). Cases with the prefix B come from etcd's own tests.

#include <set>

#include "absl/strings/match.h"
#include "tests/cluster/auth/auth_fixture.h"
#include "tests/support/message_text.h"

namespace keel::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

std::string MessageAt(differential::Stream& stream, size_t index) {
  return AwaitMessages(stream, index + 1) ? MessageLine(*stream.messages()[index]) : "no message";
}

TEST_F(AuthTest, S1_B100_B105_NestedOperationsAreCheckedInBothBranches) {
  Begin();
  for (const char* branch : {"success", "failure"}) {
    for (const char* op : {"success{request_range", "success{request_put", "failure{request_delete_range",
                           "failure{request_txn{compare"}) {
      const auto nested = [&](const char* key) {
        return absl::StrCat(branch, "{request_txn{", branch, "{request_txn{", op, "{key:'", key, "'}}}}}}",
                            absl::EndsWith(op, "compare") ? "}" : "");
      };
      EXPECT_EQ(Try(ann_, "Txn", nested("b")), kDenied) << nested("b");
      EXPECT_EQ(Try(ann_, "Txn", nested("a/1")), kAllowed) << nested("a/1");
    }
  }
}

TEST_F(AuthTest, S2_S5_B099_PreviousValuesAndLeasesNeedTheirOwnRights) {
  Begin();
  Grant("permType:WRITE key:'w'");
  Admin("LeaseGrant", "ID:7 TTL:600");
  Admin("Put", "key:'foreign' lease:7");
  EXPECT_EQ(Try(ann_, "Put", "key:'w'"), kAllowed);
  for (const std::string put : {"key:'w' prev_kv:true", "key:'a/1' lease:7"}) {
    EXPECT_EQ(Try(ann_, "Put", put), kDenied);
    EXPECT_EQ(Try(ann_, "Txn", "success{request_put{" + put + "}}"), kDenied);
  }
  EXPECT_EQ(Try(ann_, "DeleteRange", "key:'w' prev_kv:true"), kDenied);
  EXPECT_EQ(Try(ann_, "LeaseTimeToLive", "ID:7"), kAllowed);
  EXPECT_EQ(Try(ann_, "LeaseTimeToLive", "ID:7 keys:true"), kDenied);
  EXPECT_EQ(Try(ann_, "LeaseLeases"), kDenied);
  for (const char* method : {"LeaseKeepAlive", "LeaseRevoke"}) {
    EXPECT_EQ(Try(ann_, method, "ID:7"), kDenied);
    Admin(method, "ID:7");
  }
}

TEST_F(AuthTest, S3_B062_B063_ARefusedWatchLeavesTheOthersRunning) {
  Begin();
  Grant("permType:READ key:'foo'");
  Wire wire = To();
  const auto stream = wire.Open(ann_, "Watch", "create_request{key:'foo'}");
  stream->Send(RequestOf("Watch", R"(create_request{key:'foo' range_end:'\0'})")->SerializeAsString());
  EXPECT_THAT(MessageAt(*stream, 1), HasSubstr("watch_id: -1 created: true canceled: true cancel_reason: \"rpc error: "
                                               "code = PermissionDenied desc = etcdserver: permission denied\""));
  Admin("Put", "key:'foo1'");
  Admin("Put", "key:'foo'");
  EXPECT_THAT(MessageAt(*stream, 2), HasSubstr("key: \"foo\""));
}

TEST_F(AuthTest, S4_B096_B109_EveryMethodOfTheProtoFilesIsGuarded) {
  Begin();
  const std::set<std::string> open = {"Authenticate", "AuthStatus", "Health/Check", "Health/List", "Health/Watch"};
  const std::set<std::string> for_any_user = {
      "LeaseGrant", "LeaseRevoke",   "LeaseKeepAlive", "LeaseTimeToLive", "LeaseLeases", "MemberList", "Status",
      "Alarm",      "UpgradeStatus", "NamespaceList",  "RevisionAt",      "LockList",    "LockBreak"};
  std::map<std::string, std::string> requests = {{"Txn", "compare{key:'b'}"}, {"Watch", "create_request{key:'b'}"}};
  for (const char* method : {"Range", "RangeStream", "Put", "DeleteRange", "Drain"}) requests[method] = "key:'b'";
  requests["ObjectList"] = requests["Undo"] = "prefix:'b'";
  requests["ObjectWrite"] = "changes{object{key:'/consul/b'}}";
  EXPECT_GT(ClientMethods().size(), 50u);
  for (const auto& entry : ClientMethods()) {
    const std::string& method = entry.first;
    const auto is_told = [&](const std::string& token, const char* text) {
      const Answer answer = To().Call(token, method, requests[method]);
      return absl::StrContains(answer.messages.empty() ? OutcomeOf(answer) : answer.messages[0]->DebugString(), text);
    };
    EXPECT_EQ(is_told("", "user name is empty"), !open.contains(method)) << method;
    EXPECT_EQ(is_told("x", "invalid auth token"), !open.contains(method)) << method;
    EXPECT_EQ(is_told(ann_, "permission denied"), !open.contains(method) && !for_any_user.contains(method)) << method;
  }
  EXPECT_EQ(Try(ann_, "Alarm", "action:ACTIVATE alarm:NOSPACE"), kDenied);
  EXPECT_THAT(HttpGet(0, "/metrics").second,
              ::testing::AllOf(HasSubstr("\nkeel_auth_enabled 1"), Not(HasSubstr("\"ann\""))));
}

TEST_F(AuthTest, S10_MalformedPathsReachNoMethod) {
  Begin();
  differential::Method method = ClientMethods().at("Put");
  for (const char* path :
       {"etcdserverpb.KV/Put", "//etcdserverpb.KV/Put", "/etcdserverpb.KV/Put/", "/etcdserverpb.kv/put"}) {
    method.path = path;
    EXPECT_THAT(OutcomeOf(To().connection().Start(method, RequestOf("Put", "key:'b'")->SerializeAsString())->Wait()),
                StartsWith("12 "))
        << path;
  }
}

TEST_F(AuthTest, S11_JsonNeedsATokenAndAKnownHost) {
  Begin(1, {"--host-whitelist=127.0.0.1"});
  const auto status = [&](const std::string& path, std::vector<std::string> more) {
    more.insert(more.begin(),
                {"curl", "-so/dev/null", "-w%{http_code}", "--noproxy", "*", "http://" + cluster_->endpoint(0) + path});
    return Execute(more).out;
  };
  const std::string body = R"(-d{"key":"YS8x"})";
  EXPECT_EQ(status("/v3/kv/put", {body, "-HAuthorization: Bearer " + ann_}), "200");
  EXPECT_EQ(status("/v3/kv/put", {R"(-d{"key":"Yg=="})", "-HAuthorization: " + ann_}), "403");
  EXPECT_EQ(status("/v3/kv/put", {body, "-HAuthorization: x"}), "401");
  EXPECT_EQ(status("/v3/kv/put", {body}), "400");
  EXPECT_EQ(status("/v3/kv/put", {body, "-HAuthorization: " + ann_, "-HHost: rebound.example"}), "421");
}

TEST_F(AuthTest, B098_B102_B103_B106_ManagementFollowsTheContract) {
  Begin();
  Admin("Put", "key:'k'");
  for (int round = 0; round < 2; ++round) {
    EXPECT_THAT(Admin("UserAdd", "name:'bob'"), HasSubstr(" revision: 2 "));
    Admin("Authenticate", "name:'bob'");
    Admin("UserDelete", "name:'bob'");
  }
  EXPECT_EQ(Try(root_, "UserDelete", "name:'root'"), kBadManagement);
  EXPECT_EQ(Try(root_, "RoleDelete", "role:'root'"), kBadManagement);
  EXPECT_EQ(Try(root_, "UserRevokeRole", "name:'root' role:'root'"), kBadManagement);
  EXPECT_EQ(Try(ann_, "UserGet", "name:'ann'"), kAllowed);
  EXPECT_EQ(Try(ann_, "RoleGet", "role:'app'"), kAllowed);
  EXPECT_EQ(Try(ann_, "UserGet", "name:'root'"), kDenied);
  EXPECT_EQ(Try(ann_, "UserChangePassword", "name:'ann' password:'x'"), kDenied);
}

TEST_F(AuthTest, B116_LocksAndElectionsStayWithinAPrefix) {
  Begin();
  const std::string denied = "2 etcdserver: permission denied";
  Admin("LeaseGrant", "ID:1 TTL:600");
  Admin("LeaseGrant", "ID:2 TTL:600");
  Admin("Campaign", "name:'b/e' lease:2");
  EXPECT_EQ(Try(ann_, "Campaign", "name:'a/e' lease:1"), kAllowed);
  EXPECT_EQ(Try(ann_, "Proclaim", "leader{key:'a/e/1' rev:3 lease:1} value:'v'"), kAllowed);
  EXPECT_EQ(Try(ann_, "Proclaim", "leader{key:'a/e/1' rev:3 lease:2}"), denied);
  EXPECT_EQ(Try(ann_, "Resign", "leader{key:'b/e/2' rev:2}"), denied);
  EXPECT_EQ(Try(ann_, "Resign", "leader{key:'a/e/1' rev:3}"), kAllowed);
  EXPECT_EQ(Try(ann_, "Lock", "name:'a/l' lease:2"), denied);
  EXPECT_EQ(Try(ann_, "Lock", "name:'a/l'"), kAllowed);

  // A waiter's key must be removed from the lock's queue even if the waiter has lost its permissions.
  Wire wire = To();
  const auto waiting = wire.Open(ann_, "Lock", "name:'a/l' lease:1");
  const auto is_queued = [&] { return absl::StrContains(Admin("Range", "key:'a/l/1'"), "count: 1"); };
  ASSERT_TRUE(Eventually(is_queued));
  Admin("UserDelete", "name:'ann'");
  waiting->Cancel();
  EXPECT_TRUE(Eventually([&] { return !is_queued(); }));
}

TEST_F(AuthTest, StreamsEndWithTheRoleOfTheirUser) {
  Begin();
  Admin("Put", "key:'a/e/1' value:'public'");
  Wire wire = To();
  const auto watch = wire.Open(ann_, "Watch", "create_request{key:'a/e/1'}");
  const auto observe = wire.Open(ann_, "Observe", "name:'a/e'");
  ASSERT_TRUE(AwaitMessages(*watch, 1) && AwaitMessages(*observe, 1));
  Admin("RoleDelete", "role:'app'");
  Admin("Put", "key:'a/e/1' value:'private'");
  EXPECT_THAT(MessageAt(*watch, 1), HasSubstr("permission denied"));
  EXPECT_EQ(MessageAt(*observe, 1), "no message");
  EXPECT_EQ(observe->status().error_message(), "etcdserver: permission denied");
}

TEST_F(AuthTest, EveryMemberRefusesBadInputAlike) {
  Begin(3);
  Admin("UserAdd", "name:'machine' options{no_password:true}");
  const std::vector<std::array<std::string, 3>> cases = {
      {"UserAdd", "", kNoUser},
      {"RoleAdd", "", "3 etcdserver: role name is empty"},
      {"UserAdd", "name:'" + std::string(1025, 'n') + "'", "3 etcdserver: request is too large"},
      {"UserAdd", "name:'u' password:'" + std::string(73, 'p') + "'", "2 bcrypt: password length exceeds 72 bytes"},
      {"UserAdd", "name:'u' hashedPassword:'x'", kBadManagement},
      {"RoleGrantPermission", "name:'app'", "3 etcdserver: permission not given"},
      {"RoleGrantPermission", "name:'app' perm{}", kBadManagement},
      {"RoleGrantPermission", "name:'none' perm{key:'b' range_end:'b'}", kBadManagement},
      {"RoleGrantPermission", "name:'app' perm{key:'b' permType:9}", kBadManagement},
      {"Authenticate", R"(name:'ann' password:'ann-secret\0more')", kBadLogin},
      {"Authenticate", "name:'" + std::string(1 << 20, 'n') + "'", kBadLogin},
      {"Authenticate", "name:'machine'", "2 auth: authentication failed, password was given for no password user"}};
  for (int member = 0; member < 3; ++member) {
    Admin("AuthStatus", "", member);
    for (const auto& [method, request, outcome] : cases)
      EXPECT_EQ(Try(root_, method, request, member), outcome) << request.substr(0, 60);
    for (const std::string& token : {ann_.substr(1), ann_ + "A", std::string(".."), std::string(60000, 'A')}) {
      EXPECT_EQ(Try(token, "Range", "key:'a/1'", member), kBadToken);
    }
    EXPECT_EQ(Try("", "Put", "", member), "3 etcdserver: key is not provided");
  }
}

}  // namespace
}  // namespace keel::test
