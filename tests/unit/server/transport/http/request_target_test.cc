#include "server/transport/net/request_target.h"

#include <gtest/gtest.h>

#include <string>
#include <string_view>

namespace keel::server {
namespace {

std::string Parsed(std::string_view text) {
  const RequestTarget target = ParseRequestTarget(text);
  return target.host + "|" + target.path + "|" + target.query;
}

TEST(RequestTargetTest, SpellingsThatMeanTheSameAreTheSame) {
  for (const char* text : {"/v3/kv/put", "//v3/kv/put", "/v3///kv//put", "/./v3/kv/put", "/v3/kv/x/../put",
                           "/../v3/kv/put", "/v3%2Fkv/%70ut", "/v3/%2e/kv/put"}) {
    EXPECT_EQ(Parsed(text), "|/v3/kv/put|") << text;
  }
}

TEST(RequestTargetTest, AWholeUrlNamesItsHost) {
  EXPECT_EQ(Parsed("http://a:2379/health?x=%31"), "a:2379|/health|x=%31");
  EXPECT_EQ(Parsed("HTTPS://[::1]:2379//v3/kv/put"), "[::1]:2379|/v3/kv/put|");
  EXPECT_EQ(Parsed("http://a"), "a|/|");
  EXPECT_EQ(Parsed("http://a?x"), "a|/|x");
}

TEST(RequestTargetTest, WhatIsNoPathStaysAsItIs) {
  EXPECT_EQ(Parsed("*"), "|*|");
  EXPECT_EQ(Parsed(""), "||");
  EXPECT_EQ(Parsed("v3/kv/put"), "|v3/kv/put|");
  EXPECT_EQ(Parsed("/a%zz"), "|/a%zz|");
  EXPECT_EQ(Parsed("/"), "|/|");
  EXPECT_EQ(Parsed("/.."), "|/|");
  EXPECT_EQ(Parsed("/v3/kv/"), "|/v3/kv/|");
}

}  // namespace
}  // namespace keel::server
