#include "server/cluster/membership/reachability.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/check.h"

namespace keel::server {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

std::vector<Url> Urls(const char* text) {
  const auto urls = ParseUrlList(text);
  KEEL_CHECK_OK(urls);
  return *urls;
}

std::string Why(const char* listen, const char* advertised, const char* others = "http://10.0.0.2:2380") {
  return WhyUnreachable({.listen = Urls(listen),
                         .advertised = Urls(advertised),
                         .others = Urls(others),
                         .own_addresses = {"127.0.0.1", "10.0.0.1", "fd00::1"}});
}

TEST(ReachabilityTest, NothingSpeaksAgainstWhatFits) {
  EXPECT_EQ(Why("http://10.0.0.1:2380", "http://10.0.0.1:2380"), "");
  EXPECT_EQ(Why("http://0.0.0.0:2380", "http://10.0.0.1:2380"), "");
  EXPECT_EQ(Why("http://[::]:2380", "http://[fd00::1]:2380"), "");
  EXPECT_EQ(Why("http://localhost:2380", "http://localhost:2380", ""), "") << "a member alone";
  EXPECT_EQ(Why("http://localhost:1", "http://127.0.0.1:1", "http://127.0.0.1:2"), "") << "all on one machine";
  EXPECT_EQ(Why("unix:///a", "unix:///a", "unix:///b"), "");
  // An advertised address of another machine is accepted, because it may be forwarded to this one.
  EXPECT_EQ(Why("http://10.0.0.1:2380", "http://203.0.113.7:12380"), "");
  EXPECT_EQ(Why("http://0.0.0.0:2380", "http://member.example:2380"), "");
}

TEST(ReachabilityTest, WhatKeepsOthersOutIsNamed) {
  EXPECT_THAT(Why("http://localhost:2380", "http://10.0.0.1:2380"),
              HasSubstr("does not listen at http://10.0.0.1:2380"));
  EXPECT_THAT(Why("http://10.0.0.1:2381", "http://10.0.0.1:2380"),
              HasSubstr("--listen-peer-urls=http://10.0.0.1:2381"));
  EXPECT_THAT(Why("http://localhost:2380", "http://203.0.113.7:2380"), HasSubstr("on this machine only"));
  EXPECT_THAT(Why("http://127.0.0.1:2380", "http://member.example:2380"), HasSubstr("on 0.0.0.0"));
  EXPECT_THAT(Why("http://0.0.0.0:2380", "http://localhost:2380"), HasSubstr("another machine to each member"));
  EXPECT_THAT(Why("unix:///a", "unix:///b"), HasSubstr("unix:///b"));
}

TEST(ReachabilityTest, AMemberWithoutALeaderSaysWhatItSees) {
  EXPECT_THAT(WhyNoLeader({.voters = 3, .address = "http://a:1"}), HasSubstr("no other member answers"));
  EXPECT_THAT(WhyNoLeader({.voters = 3, .reached = 2, .address = "http://a:1"}),
              HasSubstr("none has come to http://a:1"));
  EXPECT_THAT(WhyNoLeader({.voters = 3, .callers = 2}), HasSubstr("it does not reach them"));
  EXPECT_THAT(WhyNoLeader({.voters = 5, .reached = 1, .callers = 1}), HasSubstr("3 of 5 must run"));
}

TEST(ReachabilityTest, ThisMachineHasALoopbackAddress) { EXPECT_THAT(InterfaceAddresses(), Contains("127.0.0.1")); }

}  // namespace
}  // namespace keel::server
