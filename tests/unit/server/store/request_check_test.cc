#include "server/store/apply/request_check.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "absl/strings/substitute.h"
#include "base/check.h"
#include "base/errors.h"
#include "google/protobuf/text_format.h"
#include "tests/unit/server/store/requests.h"

namespace keel::server {
namespace {

using absl::StatusCode;
using etcdserverpb::TxnRequest;

constexpr const char* kNoKey = errors::kEmptyKey.text;
constexpr const char* kDuplicate = errors::kDuplicateKey.text;
constexpr const char* kTooMany = errors::kTooManyOperations.text;

void ExpectStatus(const absl::Status& status, StatusCode code, const std::string& text) {
  EXPECT_EQ(status.code(), code) << status;
  EXPECT_EQ(std::string(status.message()), text);
}

TEST(RequestCheckTest, RangeNeedsAKeyAndAKnownSortOption) {
  etcdserverpb::RangeRequest request;
  ExpectStatus(CheckRange(request), StatusCode::kInvalidArgument, kNoKey);
  request.set_key("k");
  EXPECT_TRUE(CheckRange(request).ok());
  request.set_sort_order(static_cast<etcdserverpb::RangeRequest::SortOrder>(3));
  ExpectStatus(CheckRange(request), StatusCode::kInvalidArgument, errors::kBadSortOption.text);
  request.clear_sort_order();
  request.set_sort_target(static_cast<etcdserverpb::RangeRequest::SortTarget>(-1));
  ExpectStatus(CheckRange(request), StatusCode::kInvalidArgument, errors::kBadSortOption.text);
}

TEST(RequestCheckTest, PutKeepsEitherTheOldValueOrTheGivenOne) {
  etcdserverpb::PutRequest request;
  request.set_value("v");
  request.set_ignore_value(true);
  ExpectStatus(CheckPut(request), StatusCode::kInvalidArgument, kNoKey);
  request.set_key("k");
  ExpectStatus(CheckPut(request), StatusCode::kInvalidArgument, errors::kValueGiven.text);
  request.clear_value();
  request.set_lease(-7);
  request.set_ignore_lease(true);
  ExpectStatus(CheckPut(request), StatusCode::kInvalidArgument, errors::kLeaseGiven.text);
  request.clear_lease();
  EXPECT_TRUE(CheckPut(request).ok());
}

TEST(RequestCheckTest, DeleteRangeNeedsAKey) {
  etcdserverpb::DeleteRangeRequest request;
  request.set_range_end("z");
  ExpectStatus(CheckDeleteRange(request), StatusCode::kInvalidArgument, kNoKey);
  request.set_key("a");
  EXPECT_TRUE(CheckDeleteRange(request).ok());
}

TEST(RequestCheckTest, TxnChecksComparesBeforeOperationsAndBothBranches) {
  TxnRequest txn;
  EXPECT_TRUE(CheckTxn(txn, 128).ok());

  txn.add_failure();  // Nothing set.
  ExpectStatus(CheckTxn(txn, 128), StatusCode::kInvalidArgument, errors::kKeyNotFound.text);
  txn.add_compare();
  ExpectStatus(CheckTxn(txn, 128), StatusCode::kInvalidArgument, kNoKey);
  txn.mutable_compare(0)->set_key("k");
  AddPut(txn.mutable_success(), "k", "v")->set_ignore_value(true);
  ExpectStatus(CheckTxn(txn, 128), StatusCode::kInvalidArgument, errors::kValueGiven.text);
}

TEST(RequestCheckTest, TxnCountsItsLongestListAndExactlyTheLimitPasses) {
  for (int list = 0; list < 3; ++list) {
    SCOPED_TRACE(list);
    TxnRequest txn;
    for (int i = 0; i < 128; ++i) {
      const std::string key = "k" + std::to_string(i);
      if (list == 0) txn.add_compare()->set_key(key);
      if (list == 1) AddPut(txn.mutable_success(), key, "");
      if (list == 2) AddRange(txn.mutable_failure(), key);
    }
    EXPECT_TRUE(CheckTxn(txn, 128).ok());
    ExpectStatus(CheckTxn(txn, 127), StatusCode::kInvalidArgument, kTooMany);
  }
}

TEST(RequestCheckTest, NestedTxnDrawsFromItsParentsBudgetAndSiblingsDoNotAddUp) {
  TxnRequest txn;
  for (int sibling = 0; sibling < 2; ++sibling) {
    TxnRequest* nested = AddTxn(txn.mutable_success());
    for (int i = 0; i < 2; ++i) AddRange(nested->mutable_success(), "k");
  }
  EXPECT_TRUE(CheckTxn(txn, 4).ok());
  ExpectStatus(CheckTxn(txn, 3), StatusCode::kInvalidArgument, kTooMany);
}

// `siblings` nested transactions, each with `text` five times; $0 in it is a number of two digits, $1 the next one.
TxnRequest Siblings(int siblings, const char* text) {
  TxnRequest txn;
  int number = 10;
  for (int i = 0; i < siblings; ++i) {
    std::string nested;
    for (int j = 0; j < 5; ++j, ++number) absl::SubstituteAndAppend(&nested, text, number, number + 1);
    KEEL_CHECK(google::protobuf::TextFormat::ParseFromString(nested, AddTxn(txn.mutable_success()))) << nested;
  }
  return txn;
}

TEST(RequestCheckTest, SiblingsTogetherLookAtNoKeyMoreOftenThanOneTxnCan) {
  constexpr int kAnyNumber = 5;
  const struct {
    const char* text;
    int siblings;  // So many pass when 10 operations may.
  } cases[] = {
      {"compare { key: 'a' range_end: 'z' } ", 2},
      {"compare { key: 'a$0' range_end: '\\000' } ", 2},
      {"compare { key: 'a' target: VALUE } ", 2},
      {"success { request_range { key: 'a' range_end: 'z' } } ", 4},
      {"failure { request_range { key: 'a' range_end: 'z$0' count_only: true } } ", 4},
      {"success { request_delete_range { key: 'a$0' range_end: 'z' } } ", 4},
      // What looks at one key, at keys of its own, or at none costs no more than it says.
      {"compare { key: 'a' } ", kAnyNumber},
      {"success { request_range { key: 'a' } } ", kAnyNumber},
      {"success { request_delete_range { key: 'a' } } ", kAnyNumber},
      {"compare { key: 'a$0' range_end: 'a$1' } ", kAnyNumber},
      {"compare { key: 'a$0' target: VALUE } ", kAnyNumber},
      {"success { request_delete_range { key: 'a$0' range_end: 'a$1' } } ", kAnyNumber},
      {"success { request_range { key: 'z' range_end: 'a' } } ", kAnyNumber},
  };
  for (const auto& c : cases) {
    SCOPED_TRACE(c.text);
    EXPECT_TRUE(CheckTxn(Siblings(c.siblings, c.text), 10).ok());
    if (c.siblings == kAnyNumber) continue;
    ExpectStatus(CheckTxn(Siblings(c.siblings + 1, c.text), 10), StatusCode::kInvalidArgument, kTooMany);
  }
}

TEST(RequestCheckTest, ATxnWithoutNestedOnesMayLookAtOneRangeWithAllItHas) {
  TxnRequest txn;
  for (int i = 0; i < 10; ++i) {
    txn.add_compare()->set_key("a");
    txn.mutable_compare(i)->set_range_end("z");
    AddRange(txn.mutable_success(), "a", "z");
    AddDelete(txn.mutable_failure(), "a", "z");
  }
  EXPECT_TRUE(CheckTxn(txn, 10).ok());
}

struct DuplicateCase {
  const char* name;
  // A list of operations: "p:KEY" put, "d:KEY" or "d:KEY:END" delete, "r:KEY" range, "(then|else)" a nested
  // transaction.
  const char* ops;
  bool duplicate;
};

TEST(RequestCheckTest, DuplicateKeys) {
  const DuplicateCase cases[] = {
      {"one put", "p:a", false},
      {"two keys", "p:a p:b", false},
      {"put twice", "p:a p:a", true},
      {"put then delete", "p:a d:a", true},
      {"delete then put", "d:a p:a", true},
      {"delete range over put", "d:a:c p:b", true},
      {"put at the excluded end", "d:a:c p:c", false},
      {"put at the included start", "d:a:c p:a", true},
      {"put before the range", "d:b:c p:a", false},
      {"a longer key is another key", "d:a p:aa", false},
      {"overlapping deletes", "d:a:c d:b:d d:b", false},
      {"put in the seam of two deletes", "d:a:c d:c:e p:c", true},
      {"put covered by the longer of nested deletes", "d:a:z d:b:c p:x", true},
      {"range and put", "r:a p:a", false},
      {"range and delete", "r:a d:a", false},
      {"inverted delete covers nothing", "d:c:a p:b", false},
      {"empty delete covers nothing", "d:b:b p:b", false},
      {"from-key delete is never seen", "d:a:0 p:b", false},
      {"all-keys delete is never seen", "d:0:0 p:b", false},
      {"put and nested put", "p:a (p:a|)", true},
      {"nested put before put", "(p:a|) p:a", true},
      {"put and nested else put", "p:a (|p:a)", true},
      {"branches of one nested put the same", "(p:a|p:a)", false},
      {"branches of one nested, put and delete", "(p:a|d:a)", false},
      {"two nested put the same", "(p:a|) (p:a|)", true},
      {"two nested put the same in other branches", "(p:a|) (|p:a)", true},
      {"both branches, then a sibling", "(p:a|p:a) (|p:a)", true},
      {"nested put under a delete", "d:a (p:a|)", true},
      {"nested put before a delete", "(p:a|) d:a", true},
      {"nested delete and a put", "(d:a|) p:a", true},
      {"put and a nested delete", "p:a (|d:a:c)", true},
      {"nested delete then sibling put", "(d:a|) (p:a|)", true},
      {"nested put then sibling delete", "(p:a|) (d:a|)", false},
      {"inside one nested", "(p:a p:a|)", true},
      {"inside a nested else", "(|d:a p:a)", true},
      {"deeply nested put", "p:a ((|(p:a|))|)", true},
      {"deeply nested delete", "p:b (((d:a:c|)|)|)", true},
      {"deeply nested, apart", "p:a ((|(p:b|d:c:d))|)", false},
  };
  for (const DuplicateCase& c : cases) {
    SCOPED_TRACE(c.name);
    for (bool success : {true, false}) {
      TxnRequest txn;
      ParseOps(c.ops, success ? txn.mutable_success() : txn.mutable_failure());
      const absl::Status status = CheckTxn(txn, 128);
      if (c.duplicate) {
        ExpectStatus(status, StatusCode::kInvalidArgument, kDuplicate);
      } else {
        EXPECT_TRUE(status.ok()) << status;
      }
    }
  }
}

TEST(RequestCheckTest, SuccessAndFailureMayWriteTheSameKey) {
  TxnRequest txn;
  AddPut(txn.mutable_success(), "k", "1");
  AddPut(txn.mutable_failure(), "k", "2");
  EXPECT_TRUE(CheckTxn(txn, 128).ok());
}

TEST(RequestCheckTest, LeaseTtlHasAnUpperLimit) {
  etcdserverpb::LeaseGrantRequest request;
  request.set_ttl(9'000'000'000);
  EXPECT_TRUE(CheckLeaseGrant(request).ok());
  request.set_ttl(9'000'000'001);
  ExpectStatus(CheckLeaseGrant(request), StatusCode::kOutOfRange, errors::kTtlTooLarge.text);
}

TEST(RequestCheckTest, ChosenLeaseIsPositiveAndOfTheMinimumTtl) {
  Random random(1);
  for (int i = 0; i < 1000; ++i) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(-5);
    ChooseLease(2, &random, &request);
    ASSERT_GT(request.id(), 0);
    ASSERT_EQ(request.ttl(), 2);
  }
  etcdserverpb::LeaseGrantRequest request;
  request.set_id(-7);
  request.set_ttl(60);
  ChooseLease(2, &random, &request);
  EXPECT_EQ(request.id(), -7);
  EXPECT_EQ(request.ttl(), 60);
}

TEST(RequestCheckTest, AlarmActionAndTypeMustBeKnown) {
  etcdserverpb::AlarmRequest request;
  EXPECT_TRUE(CheckAlarm(request).ok());
  request.set_action(static_cast<etcdserverpb::AlarmRequest::AlarmAction>(3));
  EXPECT_EQ(CheckAlarm(request).code(), StatusCode::kInvalidArgument);
  request.clear_action();
  request.set_alarm(static_cast<etcdserverpb::AlarmType>(9));
  EXPECT_EQ(CheckAlarm(request).code(), StatusCode::kInvalidArgument);
}

TEST(RequestCheckTest, TxnCostsItsDearerBranchNestedIncluded) {
  TxnRequest txn;
  AddRange(txn.mutable_success(), "k");
  EXPECT_EQ(QuotaCost(txn), 0);
  AddPut(txn.mutable_success(), "key", "value");
  AddDelete(txn.mutable_failure(), "a", "z");
  EXPECT_EQ(QuotaCost(txn), 256 + 3 + 5);
  TxnRequest* nested = AddTxn(txn.mutable_failure());
  AddPut(nested->mutable_success(), "k", "");
  AddPut(nested->mutable_failure(), "k", "0123456789");
  EXPECT_EQ(QuotaCost(txn), 256 + 1 + 10);
}

TEST(RequestCheckTest, OnlyAPositiveQuotaIsOne) {
  EXPECT_FALSE(QuotaExceeded(int64_t{1} << 60, 10, 0));
  EXPECT_FALSE(QuotaExceeded(int64_t{1} << 60, 10, -1));
  EXPECT_TRUE(QuotaExceeded(90, 10, 100));
  EXPECT_FALSE(QuotaExceeded(89, 10, 100));
  EXPECT_FALSE(QuotaExceeded(100, 0, 50)) << "what adds nothing passes";
  EXPECT_TRUE(QuotaExceeded(100, 1, 50));
}

}  // namespace
}  // namespace keel::server
