#include "tools/keelctl/cluster/named_member.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel::ctl {
namespace {

using ::testing::HasSubstr;

const std::vector<Member> kMembers = {
    {.id = 0xabc, .name = "n1", .peer_urls = {"http://10.0.0.1:2380"}},
    {.id = 0xdef, .name = "abc", .peer_urls = {"http://10.0.0.2:2380"}},
    {.id = 0x123, .name = "twin", .peer_urls = {"http://10.0.0.3:2380"}},
    {.id = 0x124, .name = "twin", .peer_urls = {"http://10.0.0.4:2380"}},
    {.id = 0x125, .name = "", .peer_urls = {"http://10.0.0.5:2380"}},
    {.id = 0x126, .name = "bee", .peer_urls = {"http://10.0.0.6:2380"}},
};

TEST(NamedMemberTest, AnIdWinsOverANameThatReadsLikeOne) {
  const struct Case {
    const char* word;
    uint64_t id;
  } kCases[] = {{"n1", 0xabc}, {"abc", 0xabc}, {"def", 0xdef}, {"0000000000000def", 0xdef}, {"bee", 0x126}};
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.word);
    const auto member = FindMember(c.word, kMembers);
    ASSERT_TRUE(member.ok()) << member.status();
    EXPECT_EQ(member->id, c.id);
    EXPECT_EQ(member->doubt, "");
  }
}

TEST(NamedMemberTest, AnIdThatNobodyHasIsForTheClusterToRefuse) {
  const auto member = FindMember("1234", kMembers);
  ASSERT_TRUE(member.ok()) << member.status();
  EXPECT_EQ(member->id, 0x1234u);
  EXPECT_THAT(member->doubt, HasSubstr("no member has the id or the name '1234'; the members are n1 (abc, "));
}

TEST(NamedMemberTest, WhatNamesNobodyOrSeveralIsRefusedWithTheMembers) {
  const struct Case {
    const char* word;
    const char* why;
  } kCases[] = {
      {"n9", "no member has the id or the name 'n9'; the members are n1 (abc, http://10.0.0.1:2380), abc (def, "},
      {"n9", "unstarted (125, http://10.0.0.5:2380)"},
      {"", "no member has the id or the name ''; "},
      {"N1", "no member has the id or the name 'N1'; "},
      {"twin",
       "2 members are called 'twin', so name the one that is meant by its id: twin (123, http://10.0.0.3:2380), twin "
       "(124, http://10.0.0.4:2380)"},
  };
  for (const Case& c : kCases) {
    SCOPED_TRACE(c.word);
    const absl::Status status = FindMember(c.word, kMembers).status();
    EXPECT_EQ(status.code(), absl::StatusCode::kInvalidArgument);
    EXPECT_THAT(std::string(status.message()), HasSubstr(c.why));
  }
}

}  // namespace
}  // namespace keel::ctl
