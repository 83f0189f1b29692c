#include "server/layers/discovery/eureka/registry.h"

#include <map>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "server/frontend/rest/blocking_query.h"
#include "server/frontend/rest/json_text.h"
#include "server/layers/discovery/eureka/instances.h"
#include "server/layers/discovery/eureka/xml.h"
#include "server/layers/discovery/listings.h"

namespace keel::server::eureka {
namespace {

// Joins parts that are already text, so that a large registry is never held as a tree.
struct Writer {
  std::string Value(const std::string& name, const rest::Json& value) const {
    return is_json ? JsonText(value) : ToXml(name, value);
  }

  // Writes the element `name`, with the fields of `head` and a list.
  std::string Group(const std::string& name, const rest::Json& head, const std::string& list,
                    const std::vector<std::string>& items) const {
    std::string text = Value(name, head);
    return text.insert(
        text.rfind(is_json ? '}' : '<'),
        is_json ? absl::StrCat(",\"", list, "\":[", absl::StrJoin(items, ","), "]") : absl::StrJoin(items, ""));
  }

  HttpResponse Document(const char* name, const std::string& text) const {
    if (is_json) return rest::JsonResponse(absl::StrCat("{\"", name, "\":", text, "}"));
    return {.headers = {{"Content-Type", "application/xml"}}, .body = text};
  }

  bool is_json;
};

bool IsSelected(const Selection& selection, const rest::Json& document) {
  if (selection.field.empty()) return true;
  if (!document.contains(selection.field) || !document[selection.field].is_string()) return false;
  if (selection.shape == Selection::Shape::kInstance) return document[selection.field] == selection.value;
  const std::vector<std::string> listed = absl::StrSplit(document[selection.field].get<std::string>(), ',');
  return document[selection.field] == selection.value || std::ranges::any_of(listed, [&](const std::string& vip) {
           return absl::EqualsIgnoreCase(vip, selection.value);
         });
}

// Applications may share an id. The oldest instance keeps it, so that no team can take another's.
HttpResponse RenderInstance(const Selection& selection, Writer writer, rest::Reading& reading) {
  HttpResponse response{.status = 404};
  uint64_t oldest = UINT64_MAX;
  consul::ForEachListing(reading, selection.app, [&](const consul::Listing& listing) {
    const rest::Json document = InstanceJson(listing);
    if (!IsSelected(selection, document) || listing.instance.create_index() >= oldest) return;
    oldest = listing.instance.create_index();
    response = writer.Document("instance", writer.Value("instance", document));
  });
  return response;
}

absl::StatusOr<HttpResponse> RenderRegistry(const Selection& selection, Writer writer, RecentChanges* changes,
                                            rest::Reading& reading) {
  if (selection.shape == Selection::Shape::kInstance) return RenderInstance(selection, writer, reading);
  // A later delta must report the removal of each instance that this answer has.
  if (selection.app.empty()) KEEL_RETURN_IF_ERROR(changes->Refresh());
  std::map<std::string, std::vector<std::string>> instances_by_app;
  std::map<std::string, int> count_by_status;
  const auto add = [&](const rest::Json& document) {
    reading.Reserve(instances_by_app[document["app"]].emplace_back(writer.Value("instance", document)).size());
  };
  int64_t version = 1;
  if (selection.shape == Selection::Shape::kDelta) {
    version = changes->ForEach([&](const RecentChanges::Entry& entry) {
      if (reading.is_cut() || !reading.MayRead(entry.key)) return;
      if (entry.action != RecentChanges::kDeleted) ++count_by_status[entry.status];
      if (entry.action.empty()) return;
      rest::Json document = InstanceJson(entry.listing);
      document["actionType"] = entry.action;
      add(document);
    });
  } else {
    consul::ForEachListing(reading, selection.app, [&](const consul::Listing& listing) {
      const rest::Json document = InstanceJson(listing);
      if (!IsSelected(selection, document)) return;
      ++count_by_status[document["status"]];
      add(document);
    });
  }
  if (instances_by_app.empty() && selection.shape == Selection::Shape::kApplication) return HttpResponse{.status = 404};
  std::vector<std::string> apps;
  apps.reserve(instances_by_app.size());
  for (auto& [app, instances] : instances_by_app)
    apps.push_back(writer.Group("application", {{"name", app}}, "instance", std::exchange(instances, {})));
  if (selection.shape == Selection::Shape::kApplication) return writer.Document("application", apps.front());
  std::string hash;
  for (const auto& [status, count] : count_by_status) absl::StrAppend(&hash, status, "_", count, "_");
  return writer.Document(
      "applications",
      writer.Group("applications", {{"versions__delta", absl::StrCat(version)}, {"apps__hashcode", hash}},
                   "application", apps));
}

}  // namespace

void ReadRegistry(rest::Call& call, const Selection& selection, RecentChanges* changes) {
  const Writer writer{.is_json = absl::StrContains(HeaderOf(call.request, "Accept"), "json")};
  // Eureka's clients expect an answer also while there is no quorum.
  rest::BlockingQuery query{
      .render = std::bind_front(RenderRegistry, selection, writer, changes),
      .name = absl::StrCat(writer.is_json, selection.shape == Selection::Shape::kDelta ? changes->expiries() : 0,
                           call.request.path),
      .consistency = Consistency::kSerializable};
  consul::FollowService(selection.app, &query);
  if (rest::AcceptsGzip(call.request)) query.gzip_from_bytes = 1;
  rest::Answer(call, std::move(query));
}

}  // namespace keel::server::eureka
