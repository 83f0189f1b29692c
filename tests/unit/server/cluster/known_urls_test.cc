#include "server/cluster/healing/known_urls.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include "absl/strings/str_cat.h"

namespace keel::server {
namespace {

TEST(KnownUrlsTest, TheOldestFormerUrlsMakeRoomButNoListedOne) {
  joining::Standing own;
  own.add_members()->add_peer_urls("stays");
  joining::Record record;
  NoteKnownUrls(own, &record);
  std::string* const moving = own.add_members()->add_peer_urls();
  for (int place = 100; place <= 140; ++place) {
    *moving = absl::StrCat(place);
    NoteKnownUrls(own, &record);
  }
  EXPECT_EQ(record.known_urls(0), "stays");
  *own.mutable_known_urls() = record.known_urls();
  const std::set<std::string> former = FormerUrls(own);
  ASSERT_EQ(former.size(), 32U);
  EXPECT_EQ(*former.begin(), "108");
  EXPECT_EQ(*former.rbegin(), "139");

  joining::Record newcomer;
  NoteKnownUrls(own, &newcomer);
  EXPECT_THAT(newcomer.known_urls(), testing::ElementsAreArray(record.known_urls()));
}

TEST(KnownUrlsTest, OnlyALeaderlessMemberOfTheSameFoundingIsAStraggler) {
  joining::Standing own;
  own.set_cluster_id(7);
  own.set_founding_id(8);
  EXPECT_TRUE(IsStraggler(own, own));
  std::vector<joining::Standing> others(3, own);
  others[0].set_cluster_id(1);
  others[1].set_founding_id(1);
  others[2].set_has_leader(true);
  for (const joining::Standing& other : others) EXPECT_FALSE(IsStraggler(own, other));
}

TEST(KnownUrlsTest, ASecondLeaderIsAnotherProcessOfTheSameFoundingAtAnUnlistedUrl) {
  joining::Standing own;
  own.set_leads(true);
  own.add_members()->add_peer_urls("mistyped");
  joining::Standing retired = own;
  own.add_peer_urls("new");
  retired.add_peer_urls("old");
  EXPECT_TRUE(IsSecondLeader(own, retired));
  std::vector<joining::Standing> others(5, retired);
  others[0].set_cluster_id(1);
  others[1].set_founding_id(1);
  others[2].set_leads(false);
  others[3].add_peer_urls("mistyped");
  others[4] = own;
  for (const joining::Standing& other : others) EXPECT_FALSE(IsSecondLeader(own, other));
  for (joining::Standing* const recovered : {&own, &others[1]}) recovered->add_former_foundings(5);
  EXPECT_TRUE(IsSecondLeader(own, others[1]));
}

}  // namespace
}  // namespace keel::server
