#include "records/release/instances.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"

namespace keel::release {

Offer OfferFor(const records::ConfigInstance& instance, const std::string& prefix, std::vector<records::Pair> released,
               const std::vector<records::Pair>& staged, const std::string& head) {
  Offer offer;
  offer.is_staged = records::ApplyStage(staged, instance, &released);
  offer.files = records::FilesBelow(prefix, released);
  offer.id = records::IdOfFiles(offer.files);
  offer.number = NumberInHead(head, offer.id);
  return offer;
}

std::string ReleaseName(int64_t number, const std::string& id) {
  return number == 0 ? "files " + id : absl::StrCat("release ", number);
}

absl::StatusOr<std::vector<Instance>> ReadInstances(const Commit& commit, const std::string& prefix) {
  const std::string root = records::ReportsPrefix(prefix);
  const absl::StatusOr<records::TxnResult> read = commit({.ops = {records::Op::GetPrefix(root)}});
  if (absl::IsPermissionDenied(read.status()))
    return absl::PermissionDeniedError(absl::StrCat("to see the instances, the user needs read on the prefix ", root));
  KEEL_RETURN_IF_ERROR(read.status());
  std::vector<Instance> instances;
  for (const records::Pair& kv : read->reads[0]) {
    if (kv.key.find('/', root.size()) != std::string::npos) continue;
    if (std::optional<records::ConfigReport> report = records::DecodeReport(kv.value))
      instances.push_back({*std::move(report), kv.create_revision, kv.mod_revision});
  }
  // The keys have another order, because a lease may follow the name.
  std::ranges::stable_sort(instances, {}, [](const Instance& each) { return std::string_view(each.report.instance); });
  return instances;
}

std::vector<Standing> StandingsOf(const StoredConfig& stored, const std::vector<Instance>& instances) {
  const absl::StatusOr<Stage> stage = StageOf(stored);
  const std::string released_id = records::IdOfFiles(stored.files);
  const std::string staged_id = stage.ok() ? records::IdOfFiles(WithChanges(stored.files, stage->changes)) : "";
  const auto name = [&](const std::string& id) { return ReleaseName(NumberOf(stored.history, id), id); };
  std::vector<Standing> standings;
  for (const Instance& instance : instances) {
    const records::ConfigReport& report = instance.report;
    const std::string& due = stage.ok() && instance.IsSelectedBy(stage->selector) ? staged_id : released_id;
    Standing& standing = standings.emplace_back();
    standing.instance = report.instance;
    standing.labels = absl::StrJoin(report.labels, ",", absl::PairFormatter("="));
    standing.runs = report.running.empty() ? "nothing" : name(report.running);
    if (report.refused == due) {
      standing.state = "refused";
      standing.detail = absl::StrCat(name(due), ": ", report.reason);
    } else if (!report.healthy) {
      standing.state = "unhealthy";
      standing.detail = report.reason;
    } else if (report.running != due || report.changing) {
      standing.state = "pending";
      standing.detail = name(due);
    } else {
      standing.state = "accepted";
    }
  }
  return standings;
}

}  // namespace keel::release
