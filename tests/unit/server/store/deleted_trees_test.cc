#include <gtest/gtest.h>
#include "server/layers/discovery/model/txn.h"
#include "tests/unit/server/store/one_member.h"

namespace keel::server::consul {
namespace {

// Counts the keys that walks visit.
class CountingReader final : public storage::KeyspaceReader {
 public:
  explicit CountingReader(storage::ReadView view) : view_(std::move(view)) {}

  absl::StatusOr<storage::RangeTotals> ReadRange(const etcdserverpb::RangeRequest& request,
                                                 storage::RangeSink* sink) const override {
    return view_.ReadRange(request, sink);
  }
  absl::StatusOr<std::optional<storage::KeyFacts>> Find(std::string_view key) const override { return view_.Find(key); }
  absl::StatusOr<std::string> Value(std::string_view key) const override { return view_.Value(key); }
  absl::Status ForEach(std::string_view first, std::string_view end,
                       const std::function<bool(std::string_view, const storage::KeyFacts&)>& visit) const override {
    return view_.ForEach(first, end, [&](std::string_view key, const storage::KeyFacts& facts) {
      ++visited_;
      return visit(key, facts);
    });
  }
  storage::Revision revision() const override { return view_.revision(); }
  size_t visited() const { return visited_; }

 private:
  const storage::ReadView view_;
  mutable size_t visited_ = 0;
};

TEST(DeletedTreesTest, OnlyTheKeysThatGoAreWalkedAndEachOnce) {
  using consulpb::Operation;
  constexpr size_t kKeys = 200;
  constexpr size_t kRounds = 60;
  OneMember member;
  for (size_t i = 0; i < kKeys; ++i) member.Put("/consul/tree/" + std::to_string(i), "");
  for (const Operation::Verb last : {Operation::GET, Operation::CHECK_NOT_EXISTS}) {
    consulpb::Txn txn;
    const auto add = [&txn](Operation::Verb verb, const char* key) {
      Operation& op = *txn.add_operations();
      op.set_verb(verb);
      op.set_key(key);
    };
    for (size_t i = 0; i < kRounds; ++i) {
      add(Operation::DELETE_TREE, "tree/");
      add(Operation::GET_TREE, "t");
    }
    add(last, "tree/7");
    const CountingReader reader(member.store().View());
    Overlay keys(&reader);
    ASSERT_TRUE(ExecuteTxn(txn, {{keys, "", [](const Needs&) { return absl::OkStatus(); }}}).ok());
    EXPECT_EQ(keys.changes().size(), last == Operation::GET ? 0 : kKeys);
    EXPECT_LE(reader.visited(), keys.changes().size() + kRounds);
  }
}

}  // namespace
}  // namespace keel::server::consul
