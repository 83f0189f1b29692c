// Runs ZooKeeper's commands on the model's keys. Unlike the rest of the model, this is the server's own function, which
// the differential test compares with ZooKeeper. TreeClient checks the order of requests independently of it.

#include <algorithm>
#include "base/check.h"
#include "server/layers/zookeeper/model/family.h"
#include "tests/proof/sim/full/model.h"

namespace keel::sim {
namespace {

class ModelReader final : public storage::KeyspaceReader {
 public:
  explicit ModelReader(const Model* model) : model_(*model) {}

  absl::StatusOr<storage::RangeTotals> ReadRange(const etcdserverpb::RangeRequest& request,
                                                 storage::RangeSink*) const override {
    if (!request.count_only()) return absl::UnimplementedError("a family only counts ranges");
    const auto is_inside = [&](const auto& pair) {
      return Model::Inside(pair.first, request.key(), request.range_end());
    };
    return storage::RangeTotals{.count = std::ranges::count_if(model_.current(), is_inside)};
  }
  absl::StatusOr<std::optional<storage::KeyFacts>> Find(std::string_view key) const override {
    const auto found = model_.current().find(std::string(key));
    if (found == model_.current().end()) return std::nullopt;
    return FactsOf(found->second);
  }
  absl::StatusOr<std::string> Value(std::string_view key) const override {
    return model_.current().at(std::string(key)).value;
  }
  absl::Status ForEach(std::string_view first, std::string_view end,
                       const std::function<bool(std::string_view, const storage::KeyFacts&)>& visit) const override {
    for (const auto& [key, pair] : model_.current()) {
      if (Model::Inside(key, first, end) && !visit(key, FactsOf(pair))) break;
    }
    return absl::OkStatus();
  }
  storage::Revision revision() const override { return storage::Revision(model_.revision()); }

 private:
  static storage::KeyFacts FactsOf(const Model::Pair& pair) {
    return {{storage::Revision(pair.mod)}, storage::Revision(pair.create), pair.version, storage::LeaseId(pair.lease)};
  }

  const Model& model_;
};

}  // namespace

void Model::ApplyTreeCommand(uint64_t index, const command::FamilyCommand& command) {
  const ModelReader reader(this);
  server::Overlay keys(&reader);
  const auto allow = [](const server::Needs&) { return absl::OkStatus(); };
  const std::optional<server::zookeeper::Command> parsed = server::zookeeper::ParseCommand(command.request());
  if (!parsed.has_value() || !server::zookeeper::Execute(*parsed, {keys, "", allow}).ok()) return;
  KEEL_CHECK_OK(keys.status());
  FamilyWrites writes;
  for (const auto& change : keys.changes()) {
    const std::optional<server::Overlay::Stored>& stored = change.second;
    writes[change.first] = stored.has_value() ? FamilyWrite{stored->value, stored->new_lease_seconds} : FamilyWrite();
  }
  StoreFamilyWrites(index, command.first_lease(), writes);
  for (const storage::LeaseId lease : keys.revoked()) Revoke(lease.value());
}

}  // namespace keel::sim
