#include "server/layers/zookeeper/model/mend.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/layers/zookeeper/model/tree.h"
#include "storage/state/state_store.h"
#include "tests/support/temp_dir.h"

namespace keel::server::zookeeper {
namespace {

class MendTreeTest : public ::testing::Test {
 protected:
  MendTreeTest() {
    PlantNode(keys_, {.path = "/"});
    keys_.Put(SessionKey(7), Encode(Session{.id = 7}));
    keys_.Put(kHeadKey, Encode(Head{.zxid = 5}, News()));
    TreeEdit edit(&keys_, 5, 1000, 0);
    for (const char* const path : {"/a", "/a/b", "/a/b/c", "/a/b/d"}) edit.Create(path, {.acl = "secret"}, "");
    edit.Create("/a/lock", {.kind = Kind::kEphemeral, .owner = 7}, "");
    NewsWriter news;
    edit.Commit(&news);
  }

  std::map<std::string, std::string> Stored() const {
    std::map<std::string, std::string> all;
    for (const auto& [key, stored] : keys_.changes()) {
      if (stored.has_value()) all[key] = stored->value;
    }
    return all;
  }
  int32_t CountOf(const std::string& path) { return LoadNode(keys_, path).value_or(NodeFacts()).children.count; }

  TempDir dir_;
  std::unique_ptr<storage::StateStore> store_ = storage::StateStore::Open({.dir = dir_.path() + "/state"}).value();
  storage::ReadView view_ = store_->View();
  Overlay keys_{&view_};
};

TEST_F(MendTreeTest, AWholeTreeStaysAsItIsAndALostIndexOrHeadComesBack) {
  const auto whole = Stored();
  MendTree(keys_);
  EXPECT_EQ(Stored(), whole);
  keys_.Delete(EphemeralPrefix(7) + "/a/lock");
  keys_.Delete(kHeadKey);
  MendTree(keys_);
  EXPECT_EQ(Stored(), whole);
}

TEST_F(MendTreeTest, CountsFollowTheChildrenAndLostParentsComeBack) {
  for (const char* const path : {"/a", "/a/b", "/a/b/d"}) keys_.Delete(NodeKey(path));
  MendTree(keys_);
  EXPECT_THAT((std::vector{CountOf("/"), CountOf("/a"), CountOf("/a/b")}), ::testing::ElementsAre(1, 2, 1));
  EXPECT_EQ(LoadNode(keys_, "/a/b").value_or(NodeFacts()).node.acl, "secret");
}

TEST_F(MendTreeTest, AnEphemeralNodeGoesWithItsLostSession) {
  keys_.Delete(SessionKey(7));
  MendTree(keys_);
  EXPECT_FALSE(keys_.Has(NodeKey("/a/lock")) || keys_.Has(EphemeralPrefix(7) + "/a/lock"));
  EXPECT_EQ(CountOf("/a"), 1);
}

}  // namespace
}  // namespace keel::server::zookeeper
