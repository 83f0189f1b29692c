#include "server/layers/discovery/checks/address_rule.h"
#include <gtest/gtest.h>

namespace keel::server::consul {
namespace {

bool Allows(const AddressRule& rule, const std::string& address, const std::string& host = "other.example") {
  return rule.Check(host, IpAddress::Parse(address).value()).ok();
}

TEST(AddressRuleTest, AllowsTheInstanceItsRegistrantAndListedNetworks) {
  const AddressRule rule{"192.0.2.1", "192.0.2.2", *IpNetworks::Parse({"198.51.100.128/25", "2001:db8::/33"})};
  for (const char* address : {"192.0.2.1", "::ffff:192.0.2.1", "192.0.2.2", "198.51.100.128", "[2001:db8:7fff::1]"})
    EXPECT_TRUE(Allows(rule, address)) << address;
  for (const char* address : {"192.0.2.3", "198.51.100.127", "2001:db8:8000::1", "127.0.0.1", "::192.0.2.1"})
    EXPECT_FALSE(Allows(rule, address)) << address;
}

TEST(AddressRuleTest, AnInstancesNameStandsOnlyForItself) {
  const AddressRule rule{"web.example", "192.0.2.2"};
  EXPECT_TRUE(Allows(rule, "192.0.2.9", "WEB.example"));
  EXPECT_FALSE(Allows(rule, "192.0.2.9", "web.example.org"));
  EXPECT_FALSE(Allows(rule, "127.0.0.1", "web.example"));
  EXPECT_FALSE(Allows({"", "192.0.2.2"}, "192.0.2.9", ""));
}

TEST(AddressRuleTest, NothingOpensLinkLocalAndSpecialAddresses) {
  for (const char* address : {"169.254.169.254", "::ffff:169.254.0.1", "64:ff9b::169.254.169.254", "febf::1",
                              "fd00:ec2::254", "0.0.0.0", "::", "224.0.0.1"}) {
    EXPECT_FALSE(Allows({address, address, *IpNetworks::Parse({"0.0.0.0/0", "::/0"})}, address, address)) << address;
  }
}

TEST(AddressRuleTest, ARemoteRegistrantCannotClaimTheMembersLoopback) {
  for (const char* address : {"127.0.0.9", "::1"}) {
    EXPECT_FALSE(Allows({address, "192.0.2.2"}, address, address));
    EXPECT_TRUE(Allows({address, "127.0.0.1"}, address));
  }
}

TEST(AddressRuleTest, MalformedNetworksAreRefused) {
  for (const char* text : {"", "10.0.0.0/33", "10.0.0.0/", "10/8", "::/129", "10.0.0.0/-1", "host"})
    EXPECT_FALSE(IpNetworks::Parse({text}).ok()) << text;
}

}  // namespace
}  // namespace keel::server::consul
