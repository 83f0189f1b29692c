#include "records/drain.h"

#include <set>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "records/json_members.h"

namespace keel::records {
namespace {

constexpr size_t kDrainedKeysMax = 32;

std::string EndpointKeyOf(const Instance& instance) { return EndpointPrefix(instance.service) + instance.address; }

// Any client may write a catalog record, and must not get other keys changed with the operator's rights.
bool IsKeyOf(const Instance& instance, const std::string& key) {
  return key == EndpointKeyOf(instance) ||
         (key.starts_with(kCoreDnsRoot) && key.substr(0, key.rfind('/')).ends_with("/" + instance.service));
}

bool BelongsTo(const Instance& instance, const Pair& pair) {
  if (pair.key != EndpointKeyOf(instance)) return IsKeyOf(instance, pair.key);
  const std::optional<Instance> endpoint = DecodeEndpoint("", pair.value);
  return endpoint.has_value() && !endpoint->address.empty() && endpoint->address == instance.address;
}

// Returns a pair without revisions unless the key is the instance's, and on `lease`.
absl::StatusOr<Pair> ReadOwnKey(const Commit& commit, const Instance& instance, const std::string& key, int64_t lease) {
  if (!IsKeyOf(instance, key)) return Pair();
  KEEL_ASSIGN_OR_RETURN(const TxnResult read, commit({.ops = {Op::Get(key)}}));
  const std::vector<Pair>& found = read.reads[0];
  return !found.empty() && found[0].lease == lease && BelongsTo(instance, found[0]) ? found[0] : Pair();
}

absl::Status CommitUnlessChanged(const Commit& commit, const Txn& txn) {
  KEEL_ASSIGN_OR_RETURN(const TxnResult result, commit(txn));
  return result.succeeded ? absl::OkStatus()
                          : absl::AbortedError("the instance has changed meanwhile; look at it again");
}

// Returns the keys as they were before the drain. The catalog record comes first.
absl::StatusOr<std::vector<Pair>> DrainedPairs(const Pair& record, const Instance& instance) {
  absl::Status foreign =
      absl::FailedPreconditionError("a drain did not write this record; restart the instance, or delete the record");
  const nlohmann::json json = ParseJsonRecord(record.value);
  const nlohmann::json& drained = MemberOf(json, "drained");
  const nlohmann::json& saved = MemberOf(drained, "pairs");
  int64_t lease = 0;
  if (!absl::SimpleAtoi(TextOf(drained, "lease"), &lease) || !saved.is_array() || saved.empty() ||
      saved.size() > kDrainedKeysMax)
    return foreign;
  const auto decode = [](const nlohmann::json& text, std::string* bytes) {
    return text.is_string() && absl::Base64Unescape(text.get<std::string>(), bytes);
  };
  std::vector<Pair> pairs;
  for (const nlohmann::json& each : saved) {
    Pair pair{.lease = lease};
    if (!each.is_array() || each.size() != 2 || !decode(each[0], &pair.key) || !decode(each[1], &pair.value))
      return foreign;
    if (pairs.empty() ? pair.key != record.key : !BelongsTo(instance, pair)) return foreign;
    pairs.push_back(std::move(pair));
  }
  return pairs;
}

// Does all of a drain but the deletion of the endpoint, which first says that it is leaving.
absl::Status BeginDrain(const Commit& commit, const Pair& record, const Instance& instance) {
  Txn txn;
  nlohmann::json saved = nlohmann::json::array();
  const auto save = [&](const Pair& pair) {
    txn.conditions.push_back(Condition::ModifiedAt(pair.key, pair.mod_revision));
    saved.push_back(nlohmann::json::array({absl::Base64Escape(pair.key), absl::Base64Escape(pair.value)}));
  };
  save(record);
  std::set<std::string> keys(instance.keys.begin(), instance.keys.end());
  keys.insert(EndpointKeyOf(instance));
  for (const std::string& key : keys) {
    KEEL_ASSIGN_OR_RETURN(const Pair own, ReadOwnKey(commit, instance, key, record.lease));
    if (own.mod_revision == 0) continue;
    save(own);
    txn.ops.push_back(key == EndpointKeyOf(instance) ? Op::Put(key, EncodeLeavingEndpoint(instance.address), own.lease)
                                                     : Op::Delete(key));
  }
  nlohmann::json json = ParseJsonRecord(record.value);
  json["health"] = "leaving";
  json["output"] = kDrainNote;
  json["drained"] = {{"lease", absl::StrCat(record.lease)}, {"pairs", std::move(saved)}};
  txn.ops.push_back(Op::Put(record.key, DumpRecord(json)));
  return CommitUnlessChanged(commit, txn);
}

}  // namespace

absl::StatusOr<std::string> Drain(const Commit& commit, const Pair& record, const Instance& instance) {
  int64_t lease = record.lease;
  if (instance.is_drained) {
    KEEL_ASSIGN_OR_RETURN(const std::vector<Pair> saved, DrainedPairs(record, instance));
    lease = saved.front().lease;
  } else if (instance.is_retained || instance.health == Health::kLeaving) {
    return absl::FailedPreconditionError("the instance is leaving or has expired, so it cannot be drained");
  } else {
    KEEL_RETURN_IF_ERROR(BeginDrain(commit, record, instance));
  }
  const auto finish = [&]() -> absl::Status {
    KEEL_ASSIGN_OR_RETURN(const Pair endpoint, ReadOwnKey(commit, instance, EndpointKeyOf(instance), lease));
    if (DecodeEndpoint("", endpoint.value).value_or(Instance()).health != Health::kLeaving) return absl::OkStatus();
    return CommitUnlessChanged(
        commit, {{Condition::ModifiedAt(endpoint.key, endpoint.mod_revision)}, {Op::Delete(endpoint.key)}});
  };
  const absl::Status finished = finish();
  if (finished.ok()) return "Drained.";
  return absl::Status(finished.code(),
                      absl::StrCat(finished.message(),
                                   "; the instance has left DNS, but Go clients may still use it, so drain it again"));
}

absl::StatusOr<std::string> Resume(const Commit& commit, const Pair& record, const Instance& instance) {
  if (!instance.is_drained) return "It is not drained.";
  KEEL_ASSIGN_OR_RETURN(const std::vector<Pair> saved, DrainedPairs(record, instance));
  const Condition unchanged = Condition::ModifiedAt(record.key, record.mod_revision);
  Txn txn{.conditions = {unchanged}};
  for (const Pair& pair : saved) {
    txn.ops.push_back(Op::Put(pair.key, pair.value, pair.lease));
    if (pair.key == record.key) continue;
    // An interrupted drain may have left the endpoint on the lease. No other existing key is overwritten.
    KEEL_ASSIGN_OR_RETURN(const Pair left_over, ReadOwnKey(commit, instance, pair.key, pair.lease));
    txn.conditions.push_back(Condition::ModifiedAt(pair.key, left_over.mod_revision));
  }
  absl::Status resumed = CommitUnlessChanged(commit, txn);
  if (resumed.ok()) return "Resumed.";
  if (!absl::IsNotFound(resumed)) return resumed;
  KEEL_RETURN_IF_ERROR(CommitUnlessChanged(commit, {{unchanged}, {Op::Delete(record.key)}}));
  return "Its lease has ended, so its record was removed. If it still runs, it registers again.";
}

}  // namespace keel::records
