#include "server/layers/discovery/eureka/registry.h"

#include <map>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "records/service.h"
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
  const std::vector<std::string> listed = absl::StrSplit(document[selection.field].get<std::string>(), ',');
  return document[selection.field] == selection.value || std::ranges::count(listed, selection.value) > 0;
}

absl::StatusOr<HttpResponse> RenderRegistry(const Selection& selection, Writer writer, rest::Reading& reading) {
  std::map<std::string, std::vector<std::string>> instances_by_app;
  std::map<std::string, int> count_by_status;
  consul::ForEachListing(reading, selection.app, [&](const consul::Listing& listing) {
    const rest::Json document = InstanceJson(listing);
    if (!IsSelected(selection, document)) return;
    ++count_by_status[document["status"]];
    reading.Reserve(instances_by_app[document["app"]].emplace_back(writer.Value("instance", document)).size());
  });
  if (instances_by_app.empty() && selection.shape != Selection::Shape::kApplications)
    return HttpResponse{.status = 404};
  if (selection.shape == Selection::Shape::kInstance)
    return writer.Document("instance", instances_by_app.begin()->second.front());
  std::vector<std::string> apps;
  apps.reserve(instances_by_app.size());
  for (auto& [app, instances] : instances_by_app)
    apps.push_back(writer.Group("application", {{"name", app}}, "instance", std::exchange(instances, {})));
  if (selection.shape == Selection::Shape::kApplication) return writer.Document("application", apps.front());
  std::string hash;
  for (const auto& [status, count] : count_by_status) absl::StrAppend(&hash, status, "_", count, "_");
  return writer.Document(
      "applications",
      writer.Group("applications", {{"versions__delta", "1"}, {"apps__hashcode", hash}}, "application", apps));
}

}  // namespace

void ReadRegistry(rest::Call& call, const Selection& selection) {
  const Writer writer{.is_json = absl::StrContains(HeaderOf(call.request, "Accept"), "json")};
  // Eureka's clients expect an answer also while there is no quorum.
  rest::Answer(call, {.needs = rest::NeedsToList(records::CatalogPrefixes(selection.app)),
                      .render = std::bind_front(RenderRegistry, selection, writer),
                      .name = absl::StrCat(writer.is_json, call.request.path),
                      .consistency = Consistency::kSerializable});
}

}  // namespace keel::server::eureka
