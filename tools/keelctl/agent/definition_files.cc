#include "tools/keelctl/agent/definition_files.h"

#include <filesystem>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "base/ip_address.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/consul/field_names.h"
#include "server/layers/discovery/model/registrations.h"
#include "storage/disk.h"

namespace keel::ctl::agent {
namespace {

namespace consul = server::consul;
using server::rest::Json;
using server::rest::JsonFields;

constexpr char kNodeSettingsName[] = "/node-settings";

// A file that was converted from HCL has each object in a list, and a file's weights have other defaults than the
// API's.
Json AsRequestBody(Json definition) {
  for (const char* const key : {"check", "meta", "weights", "header"}) {
    if (!definition.contains(key)) continue;
    Json& value = definition[key];
    if (value.is_array() && value.size() <= 1) value = value.empty() ? Json() : Json(value.front());
  }
  if (definition.contains("weights") && definition["weights"].is_object()) {
    Json& weights = definition["weights"];
    if (!weights.contains("Passing")) weights.emplace("passing", 1);
    if (!weights.contains("Warning")) weights.emplace("warning", 1);
  }
  return definition;
}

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

// Tells a misspelt or misplaced "service" or "check" from Consul's other settings.
bool LooksLikeDefinition(const Json& value) {
  if (value.is_array()) return std::any_of(value.begin(), value.end(), LooksLikeDefinition);
  for (const char* const key : {"service", "services", "check", "checks"}) {
    if (value.contains(key) && LooksLikeDefinition(value[key])) return true;
  }
  return value.contains("name") || value.contains("Name") || value.contains("id") || value.contains("ID");
}

absl::Status AddDefinitions(const Json& json, const std::string& file, const Options& options, DefinitionFiles* files) {
  if (!json.is_object()) return absl::InvalidArgumentError("it is not a JSON object");
  std::vector<Definition> found;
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
      continue;
    }
    for (const Json& each : value.is_array() ? value : Json::array({value})) {
      if (each.is_null()) continue;
      KEEL_ASSIGN_OR_RETURN(found.emplace_back(), ReadDefinition(AsRequestBody(each), is_service, file, options));
    }
  }
  for (const Definition& later : found) {
    std::erase_if(files->definitions,
                  [subject = SubjectOf(later.add)](const Definition& each) { return SubjectOf(each.add) == subject; });
    files->definitions.push_back(later);
  }
  return absl::OkStatus();
}

// A broken file counts too, so that a slip in it does not give the node another name.
void AddSettings(const std::string& path, const FileOutline& outline, DefinitionFiles* files) {
  const std::set<std::string> ignored = files->node.SetAll(outline, path);
  for (const auto& [key, value] : outline.settings) {
    const bool is_unset = value.empty() || value == "null" || value == "[::]";
    if ((key != "advertise_addr" && key != "bind_addr") || is_unset || absl::StrContains(value, "{{") ||
        IpAddress::Parse(value).has_value())
      continue;
    files->illegible.insert(path);
    files->errors.push_back(absl::StrCat(path, ": ", key, " is '", value, "'; give one IP address"));
  }
  if (ignored.empty()) return;
  files->remarks.push_back(absl::StrCat(path, path.ends_with(".hcl") ? ": of this HCL," : ":", " the agent ignores ",
                                        absl::StrJoin(ignored, ", "),
                                        "; `keelctl agent --help` lists its own settings"));
}

absl::Status AddFile(const std::filesystem::path& path, const std::string& file, const Options& options,
                     DefinitionFiles* files) {
  const bool is_hcl = path.extension() == ".hcl";
  const absl::StatusOr<std::string> text = ReadSmallFile(path);
  files->illegible.insert(path);
  if (!text.ok()) {
    files->broken.Add({}, is_hcl);
    return absl::InvalidArgumentError(WhyUnreadable(text.status()));
  }
  if (const absl::string_view content = absl::StripAsciiWhitespace(*text); content.empty() || content == "null") {
    files->broken.AddEmpty(file);
    files->remarks.push_back(path.string() +
                             " is empty; what only it has defined goes after a minute, unless it is alive");
    return absl::OkStatus();
  }
  // The outline knows fewer escapes than JSON has.
  const absl::StatusOr<Json> json = server::rest::ParseJson(*text);
  const FileOutline outline = OutlineOf(json.ok() ? json->dump() : *text);
  if (is_hcl ? outline.is_whole : json.ok()) files->illegible.erase(path);
  AddSettings(path, outline, files);
  if (is_hcl && outline.is_whole && std::ranges::none_of(outline.blocks, &OutlineBlock::is_definition))
    return absl::OkStatus();
  absl::Status added = json.status();
  if (is_hcl)
    added =
        absl::InvalidArgumentError("the agent does not read HCL definitions; write its services and checks as JSON");
  if (is_hcl && !outline.is_whole)
    added = absl::InvalidArgumentError("this HCL is cut off, or lacks a brace, a bracket or a quote");
  if (added.ok()) added = AddDefinitions(*json, file, options, files);
  if (!added.ok()) files->broken.Add(outline, is_hcl);
  return added;
}

void AddFolder(const std::string& dir, const Options& options, DefinitionFiles* files) {
  std::error_code error;
  std::set<std::filesystem::path> paths;
  for (std::filesystem::directory_iterator entry(dir, error), end; !error && entry != end; entry.increment(error)) {
    if (entry->path().extension() == ".json" || entry->path().extension() == ".hcl") paths.insert(entry->path());
  }
  if (error) {
    files->broken.Add({}, /*is_hcl=*/false);
    files->lacks_folder = true;
    files->errors.push_back(absl::StrCat("--config-dir ", dir, ": ", error.message()));
  }
  for (const std::filesystem::path& path : paths) {
    if (std::filesystem::is_directory(path, error)) continue;
    const std::string file = consul::EncodePath(path.stem().string());
    const absl::Status added = AddFile(path, file, options, files);
    if (added.ok()) continue;
    files->failed.insert(file);
    files->errors.push_back(
        absl::StrCat(path.string(), " is left out",
                     files->broken.may_define_anything() ? ", and nothing is removed until it is mended" : "", ": ",
                     absl::StripPrefix(added.message(), "Request decode failed: ")));
  }
}

void RecallSettings(const std::string& data_dir, DefinitionFiles* files) {
  const NodeSettings stored = NodeSettings::FromJson(ReadSmallFile(data_dir + kNodeSettingsName).value_or(""));
  const auto is_illegible = [files](const std::string& path) {
    std::error_code ignored;
    return files->illegible.contains(path) || (files->lacks_folder && !std::filesystem::exists(path, ignored));
  };
  const auto source = std::ranges::find_if(stored.sources, is_illegible);
  if (source == stored.sources.end()) return;
  files->node = stored;
  files->remarks.push_back("the node has the settings that were last loaded, until " + *source +
                           " is mended or removed");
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

std::string SubjectOf(const consulpb::Add& add) {
  if (!add.registrations().empty()) return "the instance " + add.registrations(0).id();
  return add.checks().empty() ? "" : "the check " + add.checks(0).id();
}

absl::Status StoreNodeSettings(const Options& options, const NodeSettings& node) {
  if (options.data_dir.empty()) return absl::OkStatus();
  return storage::ReplaceFile(storage::Disk::Real(), options.data_dir + kNodeSettingsName, node.ToJson());
}

DefinitionFiles ReadDefinitionFiles(const Options& options) {
  DefinitionFiles files;
  for (const std::string& dir : options.config_dirs) AddFolder(dir, options, &files);
  if (!options.data_dir.empty()) RecallSettings(options.data_dir, &files);
  if (options.address.empty() && files.node.Address().empty() &&
      absl::StrContains(files.node.advertised_address + files.node.bound_address, "{{"))
    files.remarks.emplace_back(
        "the agent cannot resolve the template in advertise_addr or bind_addr, and takes the address that reaches the "
        "cluster; give --address if that is wrong");
  std::stable_partition(files.definitions.begin(), files.definitions.end(),
                        [](const Definition& each) { return !each.add.registrations().empty(); });
  return files;
}

}  // namespace keel::ctl::agent
