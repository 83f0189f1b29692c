#include "tools/keelctl/cluster/member_environment.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace keel::ctl {
namespace {

using ::testing::HasSubstr;

MembersResponse Added(std::vector<std::string> peer_urls, std::vector<Member> others) {
  MembersResponse response;
  response.member = Member{.id = 0xabc, .peer_urls = std::move(peer_urls)};
  response.members = std::move(others);
  response.members.push_back(*response.member);
  return response;
}

const Member kFirst = {
    .id = 1, .name = "n1", .peer_urls = {"http://10.0.0.1:2380"}, .client_urls = {"http://10.0.0.1:2379"}};

TEST(MemberEnvironmentTest, ListensWhereTheOthersAndItsClientsReachIt) {
  EXPECT_EQ(MemberEnvironment("n4", Added({"http://10.0.0.4:2380"}, {kFirst})),
            "ETCD_NAME=\"n4\"\n"
            "ETCD_INITIAL_CLUSTER=\"n1=http://10.0.0.1:2380,n4=http://10.0.0.4:2380\"\n"
            "ETCD_INITIAL_ADVERTISE_PEER_URLS=\"http://10.0.0.4:2380\"\n"
            "ETCD_INITIAL_CLUSTER_STATE=\"existing\"\n"
            "ETCD_LISTEN_PEER_URLS=\"http://10.0.0.4:2380\"\n"
            "ETCD_LISTEN_CLIENT_URLS=\"http://10.0.0.4:2379,http://127.0.0.1:2379\"\n"
            "ETCD_ADVERTISE_CLIENT_URLS=\"http://10.0.0.4:2379\"\n");
}

TEST(MemberEnvironmentTest, AddressesAndPortsOfAllKinds) {
  const struct Case {
    const char* name;
    std::vector<std::string> peer_urls;
    std::vector<Member> others;
    const char* listen_peer;
    const char* listen_client;
    const char* advertise_client;
  } kCases[] = {
      {"a name is no address to listen on",
       {"http://db4.example:2380"},
       {kFirst},
       "http://0.0.0.0:2380",
       "http://0.0.0.0:2379",
       "http://db4.example:2379"},
      {"all on one machine",
       {"http://127.0.0.1:42380"},
       {kFirst},
       "http://127.0.0.1:42380",
       "http://127.0.0.1:42379",
       "http://127.0.0.1:42379"},
      {"ports as the others have them",
       {"http://10.0.0.4:7001"},
       {{.id = 1, .name = "n1", .peer_urls = {"http://10.0.0.1:7001"}, .client_urls = {"http://10.0.0.1:4001"}}},
       "http://10.0.0.4:7001",
       "http://10.0.0.4:4001,http://127.0.0.1:4001",
       "http://10.0.0.4:4001"},
      {"IPv6",
       {"http://[fd00::4]:2380"},
       {kFirst},
       "http://[fd00::4]:2380",
       "http://[fd00::4]:2379,http://127.0.0.1:2379",
       "http://[fd00::4]:2379"},
      {"two names",
       {"http://a:2380", "http://b:2380"},
       {},
       "http://0.0.0.0:2380",
       "http://0.0.0.0:2379",
       "http://a:2379,http://b:2379"},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.name);
    const std::string text = MemberEnvironment("", Added(c.peer_urls, c.others));
    EXPECT_THAT(text, HasSubstr("ETCD_NAME=\"abc\"\n"));
    EXPECT_THAT(text, HasSubstr("ETCD_LISTEN_PEER_URLS=\"" + std::string(c.listen_peer) + "\"\n"));
    EXPECT_THAT(text, HasSubstr("ETCD_LISTEN_CLIENT_URLS=\"" + std::string(c.listen_client) + "\"\n"));
    EXPECT_THAT(text, HasSubstr("ETCD_ADVERTISE_CLIENT_URLS=\"" + std::string(c.advertise_client) + "\"\n"));
  }
}

TEST(MemberEnvironmentTest, SaysWhomTheNewMemberCannotReach) {
  const Member local = {.id = 2, .name = "n2", .peer_urls = {"http://localhost:2380"}};
  EXPECT_EQ(UnreachableMembers(Added({"http://10.0.0.4:2380"}, {kFirst})), "");
  EXPECT_EQ(UnreachableMembers(Added({"http://127.0.0.1:42380"}, {local})), "");
  EXPECT_THAT(UnreachableMembers(Added({"http://10.0.0.4:2380"}, {kFirst, local})),
              HasSubstr("will not reach n2 (http://localhost:2380) from another machine"));
}

}  // namespace
}  // namespace keel::ctl
