#include "tools/keelctl/agent/definition_files.h"

#include <filesystem>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/field_names.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;
using server::rest::Json;
using server::rest::JsonFields;

absl::StatusOr<Definition> ReadDefinition(const Json& json, bool is_service, const std::string& file,
                                          const Options& options) {
  KEEL_RETURN_IF_ERROR(CheckFieldNames(json, is_service ? consul::Body::kService : consul::Body::kCheck));
  const consul::Registrant from{options.node, /*is_agent=*/true, file};
  KEEL_ASSIGN_OR_RETURN(const consulpb::Request request,
                        is_service ? ParseAgentService(json, from) : ParseAgentCheck(json, from));
  KEEL_RETURN_IF_ERROR(consul::Validate(request.add()));
  absl::Status error;
  const JsonFields fields(json, &error);
  Definition definition{file, json.dump(), fields.Text("Token"), request.add(), {}};
  if (std::ranges::any_of(definition.token, absl::ascii_iscntrl)) fields.Refuse("token", "one line");
  int number = 0;
  for (const JsonFields& check : is_service ? consul::CheckFields(fields) : std::vector{fields}) {
    const std::string& id = request.add().checks(number++).id();
    if (!check.Has("Args")) continue;
    if (!options.runs_scripts)
      return absl::InvalidArgumentError("the check " + id + " is a script, which needs --enable-local-script-checks");
    definition.scripts[id] = check.Texts("Args");
  }
  KEEL_RETURN_IF_ERROR(error);
  return definition;
}

absl::StatusOr<Json> ReadJsonFile(const std::filesystem::path& path) {
  if (path.extension() == ".hcl")
    return absl::InvalidArgumentError("the agent does not read HCL; write its services and checks as JSON");
  const absl::StatusOr<std::string> text = ReadSmallFile(path);
  if (!text.ok()) return absl::InvalidArgumentError(WhyUnreadable(text.status()));
  KEEL_ASSIGN_OR_RETURN(Json json, server::rest::ParseJson(*text));
  if (!json.is_object()) return absl::InvalidArgumentError("it is not a JSON object");
  return json;
}

// Tells a misspelt or misplaced "service" or "check" from Consul's other settings.
bool LooksLikeDefinition(const Json& value) {
  if (value.is_array()) return std::any_of(value.begin(), value.end(), LooksLikeDefinition);
  for (const char* const key : {"service", "services", "check", "checks"}) {
    if (value.contains(key) && LooksLikeDefinition(value[key])) return true;
  }
  return value.contains("name") || value.contains("Name") || value.contains("id") || value.contains("ID");
}

absl::Status AddFile(const std::filesystem::path& path, const std::string& file, const Options& options,
                     DefinitionFiles* files) {
  KEEL_ASSIGN_OR_RETURN(const Json json, ReadJsonFile(path));
  std::vector<Definition> found;
  std::vector<std::string> ignored;
  for (const auto& [given, value] : json.items()) {
    const std::string name = absl::AsciiStrToLower(given);
    if (name == "name" || name == "id")
      return absl::InvalidArgumentError(absl::StrCat(
          "'", given, R"(' stands at the top; put the definition into {"service": ...} or {"check": ...})"));
    const bool is_service = name == "service" || name == "services";
    if (!is_service && name != "check" && name != "checks") {
      const bool may_have_names = name == "node_meta" || name == "watches" || name == "segments";
      if (!may_have_names && LooksLikeDefinition(value))
        return absl::InvalidArgumentError(absl::StrCat(
            "'", given, R"(' seems to hold a definition; put that into {"service": ...} or {"check": ...})"));
      ignored.push_back(given);
      continue;
    }
    for (const Json& each : value.is_array() ? value : Json::array({value})) {
      KEEL_ASSIGN_OR_RETURN(found.emplace_back(), ReadDefinition(each, is_service, file, options));
    }
  }
  files->definitions.insert(files->definitions.end(), found.begin(), found.end());
  if (ignored.empty()) return absl::OkStatus();
  files->remarks.push_back(absl::StrCat(path.string(), ": the agent reads only services and checks, and ignores ",
                                        absl::StrJoin(ignored, ", ")));
  return absl::OkStatus();
}

}  // namespace

Scripts ScriptsOf(const std::vector<HostChange>& changes, const Options& options) {
  Scripts scripts;
  for (const HostChange& change : changes) {
    if (change.file.empty() || !change.parsed.has_add()) continue;
    const Json json = server::rest::ParseJson(change.request.body).value_or(Json());
    const Definition definition = ReadDefinition(json, change.is_instance, change.file, options).value_or(Definition());
    for (const auto& [id, argv] : definition.scripts) scripts[id] = argv;
  }
  return scripts;
}

DefinitionFiles ReadDefinitionFiles(const Options& options) {
  DefinitionFiles files;
  files.is_listed = options.config_dir.empty();
  if (files.is_listed) return files;
  std::error_code error;
  std::set<std::filesystem::path> paths;
  for (std::filesystem::directory_iterator entry(options.config_dir, error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().extension() == ".json" || entry->path().extension() == ".hcl") paths.insert(entry->path());
  }
  files.is_listed = !error;
  if (error) files.errors.push_back(absl::StrCat("--config-dir ", options.config_dir, ": ", error.message()));
  for (const std::filesystem::path& path : paths) {
    const std::string file = consul::EncodePath(path.stem().string());
    const absl::Status added = AddFile(path, file, options, &files);
    if (added.ok()) continue;
    const absl::StatusOr<std::string> text = ReadSmallFile(path);
    if (path.extension() == ".hcl" && text.ok() && !HasDefinitions(*text)) {
      files.remarks.push_back(path.string() + ": the agent does not read HCL; give it these settings as flags");
      continue;
    }
    files.broken.Add(text.value_or(""));
    files.errors.push_back(absl::StrCat(path.string(), " is left out, and nothing is removed until it is mended: ",
                                        absl::StripPrefix(added.message(), "Request decode failed: ")));
  }
  std::stable_partition(files.definitions.begin(), files.definitions.end(),
                        [](const Definition& each) { return !each.add.registrations().empty(); });
  return files;
}

}  // namespace keel::ctl::agent
