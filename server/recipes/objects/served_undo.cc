#include "server/recipes/objects/served_undo.h"

#include "base/status_macros.h"
#include "server/recipes/objects/change_writer.h"
#include "server/recipes/objects/undo_planner.h"

namespace keel::server::objects {
namespace {

constexpr int64_t kServedKeysMax = 50000;
constexpr size_t kServedBytesMax = 64'000'000;
constexpr int kListedStepsMax = 100;
constexpr size_t kListedBytesMax = 8 << 20;

absl::Status TooLargeToServe() {
  return absl::FailedPreconditionError("a member undoes at most 50,000 keys or 64 MB; use keelctl undo");
}

absl::Status LocateDeletion(StoreKeyspace& keys, const Selection& selection, api::UndoResponse* response) {
  KEEL_ASSIGN_OR_RETURN(const Deletions found, keys.FindDeletions(selection, response->present()));
  if (found.last.keys > 0) response->set_revision(found.last.revision - 1);
  if (found.compact_revision != 0) response->set_warning(found.CompactionWarning());
  if (found.largest.keys > found.last.keys) {
    response->set_larger_revision(found.largest.revision);
    response->set_larger_keys(found.largest.keys);
  }
  return absl::OkStatus();
}

void AddToPreview(const api::UndoStep& step, size_t* listed_bytes, api::UndoResponse* response) {
  if (step.verdict() == api::UndoStep::SAME) return;
  auto& groups = *response->mutable_groups();
  const auto known =
      std::find_if(groups.begin(), groups.end(), [&](const auto& each) { return each.verdict() == step.verdict(); });
  api::UndoResponse::Group& group = known == groups.end() ? *groups.Add() : *known;
  group.set_verdict(step.verdict());
  group.set_count(group.count() + 1);
  if (group.steps_size() == kListedStepsMax || *listed_bytes > kListedBytesMax) return;
  *listed_bytes += step.ByteSizeLong();
  *group.add_steps() = step;
}

using ChangesByRank = std::multimap<int, api::ObjectChange>;

absl::Status WriteAll(ChangesByRank changes, ChangeWriter& writer) {
  for (auto& ranked : changes) KEEL_RETURN_IF_ERROR(writer.Add(std::move(ranked.second)));
  return writer.Flush();
}

}  // namespace

absl::Status ServeUndo(const Model& model, StoreKeyspace& keys, const api::UndoRequest& request,
                       api::UndoResponse* response) {
  const bool is_preview = request.present() == 0;
  if (request.present() < 0 || request.revision() < (is_preview ? 0 : 1))
    return absl::InvalidArgumentError("a revision must be 1 or more");
  KEEL_ASSIGN_OR_RETURN(const Selection selection, model.Select(request.prefix()));
  const Lister list = [&](const api::ObjectListRequest& page) { return model.List(keys, page); };
  KEEL_ASSIGN_OR_RETURN(Cursor now, Cursor::Open(list, request.prefix(), request.present()));
  response->set_warning(selection.warning);
  response->set_present(now.revision());
  response->set_revision(request.revision());
  if (request.revision() == 0) KEEL_RETURN_IF_ERROR(LocateDeletion(keys, selection, response));
  if (response->revision() == 0) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(Cursor past, Cursor::Open(list, request.prefix(), response->revision()));
  if (std::max(past.count(), now.count()) > kServedKeysMax) return TooLargeToServe();

  ChangesByRank changes;
  size_t bytes = 0;
  size_t listed_bytes = 0;
  const auto take = [&](const api::UndoStep& step) {
    if (is_preview) AddToPreview(step, &listed_bytes, response);
    if (std::optional<api::ObjectChange> change = ChangeOf(step); change.has_value()) {
      response->set_changes(response->changes() + 1);
      const int rank = RankOf(*change);
      if (!is_preview) changes.emplace(rank, *std::move(change));
    }
    bytes += std::max(step.past().ByteSizeLong(), step.now().ByteSizeLong());
    return bytes > kServedBytesMax ? TooLargeToServe() : absl::OkStatus();
  };
  KEEL_RETURN_IF_ERROR(PlanUndo(keys, selection, std::move(past), std::move(now), request.rules(), take));

  const auto write = [&](const api::ObjectWriteRequest& batch) { return model.Write(keys, batch); };
  ChangeWriter writer(&keys, list, write, [response](const api::Object& object, bool) {
    if (response->conflict_keys_size() < kListedStepsMax) response->add_conflict_keys(object.key());
  });
  absl::Status status = WriteAll(std::move(changes), writer);
  if (!status.ok() && writer.written() == 0) return status;
  response->set_error(std::string(status.message()));
  response->set_written(writer.written());
  response->set_conflicts(writer.conflicts());
  return absl::OkStatus();
}

}  // namespace keel::server::objects
