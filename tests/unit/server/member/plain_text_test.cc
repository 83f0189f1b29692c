#include "server/member/plain_text.h"

#include <gtest/gtest.h>

#include "base/check.h"

namespace keel::server {
namespace {

TEST(PlainTextTest, WhatOtherMachinesReachWithoutTls) {
  const auto urls = ParseUrlList(
      "http://0.0.0.0:1,http://10.0.0.1:1,http://[::]:1,http://127.0.0.1:1,http://localhost:1,http://[::1]:1,"
      "https://0.0.0.0:1,unix:///a,unixs:///b");
  KEEL_CHECK_OK(urls);
  std::vector<std::string> open;
  for (const Url& url : PlainTextForOthers(*urls)) open.push_back(url.ToString());
  EXPECT_EQ(open, (std::vector<std::string>{"http://0.0.0.0:1", "http://10.0.0.1:1", "http://[::]:1"}));
}

}  // namespace
}  // namespace keel::server
