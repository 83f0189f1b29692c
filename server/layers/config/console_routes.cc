#include "server/layers/config/console_routes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "records/release/environments.h"
#include "records/release/file_modes.h"
#include "records/release/file_rules.h"
#include "records/release/instances.h"
#include "records/release/nested_configs.h"
#include "records/release/pacing.h"
#include "records/release/writes.h"
#include "server/layers/config/config_finder.h"

namespace keel::server::configs {
namespace {

using rest::Json;

constexpr size_t kListedConfigsMax = 1000;
constexpr size_t kListedEntryBytesMax = 16U << 10U;
constexpr size_t kKeptPatternsMax = 100;
constexpr size_t kListedInstancesMax = 200;
constexpr absl::Duration kEditCheckTimeMax = absl::Seconds(3);
constexpr absl::Duration kAutomaticHealthyFor = absl::Seconds(30);
// The YAML parser may take several hundred bytes of memory for each byte of text.
constexpr size_t kCheckedBytesMax = 256U << 10U;

std::string BytesAt(const rest::JsonFields& fields, const char* name) {
  std::string bytes;
  if (!absl::Base64Unescape(fields.Text(name), &bytes)) fields.Refuse(name, "base64");
  return bytes;
}

std::optional<std::string> ValueAt(const rest::JsonFields& fields) {
  return fields.At("value").is_null() ? std::nullopt : std::optional(BytesAt(fields, "value"));
}

Json EntryJson(const release::Entry& entry) { return Json::parse(release::EncodeEntry(entry)); }

Json FilesJson(const release::Files& files) {
  Json list = Json::array();
  for (const auto& [name, text] : files)
    list.push_back(Json::array({absl::Base64Escape(name), absl::Base64Escape(text)}));
  return list;
}

Json DifferenceJson(const release::Files& before, const release::Files& after) {
  Json list = Json::array();
  for (const auto& [name, text] : release::ChangesBetween(before, after)) {
    Json& change = list.emplace_back();
    change["name"] = absl::Base64Escape(name);
    if (before.contains(name)) change["before"] = absl::Base64Escape(before.at(name));
    if (after.contains(name)) change["after"] = absl::Base64Escape(after.at(name));
  }
  return list;
}

absl::StatusOr<release::StoredConfig> ReadNamedConfig(BlockingCall& call) {
  const std::string given = BytesAt(call.fields(), "prefix");
  KEEL_RETURN_IF_ERROR(call.fields_status());
  KEEL_ASSIGN_OR_RETURN(const std::string prefix, release::ConfigPrefix(given));
  return release::ReadStoredConfig(call.commit(), prefix);
}

// Returns what an edit starts from: the staged release if there is one, so that the edit does not drop it.
absl::StatusOr<release::Contents> EditedContents(BlockingCall& call, const release::StoredConfig& stored) {
  release::Proposal stage;
  if (!stored.staged.empty()) {
    KEEL_ASSIGN_OR_RETURN(stage, release::ProposePromotion(call.commit(), stored));
  }
  KEEL_RETURN_IF_ERROR(stored.schemas.status());
  return release::Contents{release::WithChanges(stored.files, stage.changes), stage.schemas.value_or(*stored.schemas)};
}

// Returns a {name, line, message} for each error in the files, which are to be part of `contents`.
Json ProblemsOf(const release::Files& files, const release::Contents& contents, std::set<std::string>* warnings) {
  Json problems = Json::array();
  const absl::Time deadline = Clock::Real().Now() + kEditCheckTimeMax;
  for (const auto& [name, text] : files) {
    const auto base = contents.files.find(release::BaseOfProfile(name));
    const size_t largest =
        std::max({text.size(), base == contents.files.end() ? 0 : base->second.size(),
                  release::SchemaFor(name, contents.schemas).value_or(document::NamedText()).text.size()});
    std::vector<document::Finding> findings;
    std::set<std::string> unchecked;
    if (Clock::Real().Now() > deadline) {
      findings.push_back({0, "the other files took too long to check; release fewer at once, or use keelctl"});
    } else if (document::HasKnownFormat(name) && largest > kCheckedBytesMax) {
      findings.push_back(
          {0, "not checked, because the file or its schema exceeds 256 KiB; keelctl checks larger ones"});
    } else {
      release::CheckFile({name, text}, contents, &unchecked, {kEditCheckTimeMax, &findings, warnings}).IgnoreError();
    }
    for (const std::string& sentence : unchecked) warnings->insert("not checked: " + sentence);
    for (const document::Finding& finding : findings)
      problems.push_back({{"name", absl::Base64Escape(name)}, {"line", finding.line}, {"message", finding.message}});
  }
  return problems;
}

absl::Status ListConfigs(BlockingCall& call, Json& answer) {
  return call.Look([&](rest::Reading& reading) {
    Json& list = answer["configs"] = Json::array();
    for (const auto& [prefix, entry_key] : ConfigsBelow(reading, "", kListedConfigsMax)) {
      bool is_staged = false;
      if (const std::string root = records::StagedKey(prefix); reading.MayRead(root))
        reading.keys().ForEach(root, [&](std::string_view) {
          is_staged = true;
          return false;
        });
      list.push_back({{"prefix", absl::Base64Escape(prefix)}, {"is_staged", is_staged}});
      if (entry_key.empty() || !reading.MayRead(entry_key)) continue;
      const std::string record = reading.keys().Get(entry_key).value_or(Overlay::Stored()).value;
      if (const auto entry = release::DecodeEntry(record.substr(0, kListedEntryBytesMax)))
        list.back()["newest"] = EntryJson(*entry);
    }
    answer["is_cut"] = list.size() == kListedConfigsMax;
    return absl::OkStatus();
  });
}

// Counts all instances, and lists the first. Those that need attention come before the others.
void AddStandings(std::vector<release::Standing> standings, Json& answer) {
  std::ranges::stable_sort(standings, {}, [](const release::Standing& each) {
    return std::pair(each.state == "accepted", each.state == "pending");
  });
  std::map<std::string, int> counts;
  Json& list = answer["instances"] = Json::array();
  for (const release::Standing& each : standings) {
    ++counts[each.state];
    if (list.size() == kListedInstancesMax) continue;
    list.push_back({{"instance", each.instance},
                    {"labels", each.labels},
                    {"runs", each.runs},
                    {"state", each.state},
                    {"detail", each.detail}});
  }
  answer["counts"] = counts;
}

absl::Status ShowState(BlockingCall& call, Json& answer) {
  KEEL_ASSIGN_OR_RETURN(const release::StoredConfig stored, ReadNamedConfig(call));
  const release::Entry* const latest = release::Newest(stored.history, release::kReleased);
  answer["files"] = stored.files.size();
  answer["in_force"] = latest != nullptr && latest->id == records::IdOfFiles(stored.files) ? latest->number : 0;
  answer["history"] = Json::array();
  for (const auto& [number, entry] : stored.history) answer["history"].push_back(EntryJson(entry));
  if (!stored.staged.empty()) {
    const absl::StatusOr<release::Stage> stage = release::StageOf(stored);
    if (stage.ok()) answer["stage"]["audience"] = release::AudienceText(stage->selector);
    if (!stage.ok()) answer["stage"]["problem"] = std::string(stage.status().message());
    answer["stage"]["is_automatic"] = stored.staged.front().lease != 0;
    if (stored.rollout.has_value()) answer["stage"]["rollout"] = release::RolloutText(*stored.rollout);
  }
  const auto instances = release::ReadInstances(call.commit(), stored.prefix);
  if (instances.ok()) AddStandings(release::StandingsOf(stored, *instances), answer);
  if (!instances.ok()) answer["instances_problem"] = std::string(instances.status().message());
  return absl::OkStatus();
}

absl::Status ShowFiles(BlockingCall& call, Json& answer) {
  KEEL_ASSIGN_OR_RETURN(const release::StoredConfig stored, ReadNamedConfig(call));
  KEEL_ASSIGN_OR_RETURN(release::Contents contents, EditedContents(call, stored));
  contents.files.erase(records::kModesFile);
  answer["files"] = FilesJson(contents.files);
  answer["schemas"] = FilesJson(contents.schemas);
  answer["fingerprint"] = release::Fingerprint(stored);
  if (const absl::StatusOr<release::Stage> stage = release::StageOf(stored); stage.ok())
    answer["stage"] = {{"percent", stage->selector.percent}, {"labels", stage->selector.labels}};
  return absl::OkStatus();
}

absl::Status ShowDifference(BlockingCall& call, Json& answer) {
  const auto number = static_cast<int64_t>(call.fields().Number("number", INT64_MAX));
  KEEL_ASSIGN_OR_RETURN(const release::StoredConfig stored, ReadNamedConfig(call));
  KEEL_ASSIGN_OR_RETURN(const release::Difference both, release::ReadDifference(call.commit(), stored, number));
  answer["entry"] = EntryJson(stored.history.at(number));
  answer["changes"] = DifferenceJson(both.before, both.after);
  return absl::OkStatus();
}

// Serves checkChange() of release_check.js.
absl::Status CheckKeyChange(BlockingCall& call, Json& answer) {
  const std::string key = BytesAt(call.fields(), "key");
  const std::optional<std::string> value = ValueAt(call.fields());
  const bool is_prefix = call.fields().Flag("is_prefix");
  KEEL_RETURN_IF_ERROR(call.fields_status());
  std::vector<std::string> owners;
  KEEL_RETURN_IF_ERROR(call.Look([&](rest::Reading& reading) {
    owners = ConfigsAbove(reading, key);
    if (!is_prefix) return absl::OkStatus();
    for (const auto& [prefix, entry_key] : ConfigsBelow(reading, key, kListedConfigsMax)) {
      if (prefix.size() > key.size()) owners.push_back(prefix);
    }
    return absl::OkStatus();
  }));
  answer["releases"] = answer["problems"] = Json::array();
  for (const std::string& owner : owners) answer["releases"].push_back(absl::Base64Escape(owner));
  if (!value.has_value() || is_prefix) return absl::OkStatus();
  absl::StatusOr<release::Files> schemas = release::Files();
  release::Files files;
  std::set<std::string> warnings;
  if (!owners.empty()) {
    const absl::StatusOr<release::StoredConfig> stored = release::ReadStoredConfig(call.commit(), owners.front());
    schemas = stored.ok() ? stored->schemas : stored.status();
    if (stored.ok()) files = stored->files;
  }
  answer["problems"] = ProblemsOf({{key.substr(owners.empty() ? 0 : owners.front().size()), *value}},
                                  {files, schemas.value_or(release::Files())}, &warnings);
  if (!schemas.ok())
    answer["problems"].push_back(
        {{"line", 0}, {"message", absl::StrCat("the schema cannot be read: ", schemas.status().message())}});
  return absl::OkStatus();
}

// What the user should know of a change before it is made.
struct Review {
  Json problems = Json::array();
  std::set<std::string> warnings;
  std::string source_id;  // It identifies the files and schemas that are copied.
};

absl::StatusOr<release::Proposal> ProposeForAudience(const rest::JsonFields& fields,
                                                     const release::StoredConfig& stored,
                                                     const release::Contents& wanted) {
  KEEL_RETURN_IF_ERROR(release::CheckFileNames(wanted.files));
  if (fields.At("stage").is_null()) return release::ProposeContents(stored, wanted, std::nullopt);
  KEEL_ASSIGN_OR_RETURN(const double percent, release::ParsePercent(fields.Object("stage").Text("percent")));
  return release::ProposeContents(stored, wanted,
                                  records::StageSelector{percent, fields.Object("stage").TextMap("labels")});
}

absl::StatusOr<release::Copy> ReadNamedCopy(BlockingCall& call, const release::StoredConfig& target) {
  const release::CopyOrder order{.source = BytesAt(call.fields(), "source"), .kept = call.fields().Texts("keep")};
  KEEL_RETURN_IF_ERROR(call.fields_status());
  if (order.kept.size() > kKeptPatternsMax)
    return absl::InvalidArgumentError(absl::StrCat("give at most ", kKeptPatternsMax, " patterns of files to keep"));
  return release::ReadCopy(call.commit(), target, order);
}

absl::Status ShowComparison(BlockingCall& call, Json& answer) {
  KEEL_ASSIGN_OR_RETURN(const release::StoredConfig stored, ReadNamedConfig(call));
  KEEL_ASSIGN_OR_RETURN(const release::Copy copy, ReadNamedCopy(call, stored));
  answer["changes"] = DifferenceJson(release::Contents{stored.files, stored.schemas.value_or(release::Files())}.All(),
                                     copy.contents.All());
  answer["origin"] = copy.origin;
  return absl::OkStatus();
}

absl::StatusOr<release::Proposal> ProposeCopy(BlockingCall& call, const release::StoredConfig& stored, Review* review) {
  KEEL_ASSIGN_OR_RETURN(const release::Copy copy, ReadNamedCopy(call, stored));
  review->problems = ProblemsOf(copy.unverified, copy.contents, &review->warnings);
  review->warnings.insert(copy.warnings.begin(), copy.warnings.end());
  review->source_id = records::IdOfFiles(copy.contents.All());
  KEEL_ASSIGN_OR_RETURN(release::Proposal proposal, ProposeForAudience(call.fields(), stored, copy.contents));
  proposal.origin = copy.origin;
  return proposal;
}

absl::StatusOr<release::Proposal> ProposeEdits(BlockingCall& call, const release::StoredConfig& stored,
                                               Review* review) {
  const rest::JsonFields& fields = call.fields();
  release::Changes edits;
  for (const rest::JsonFields& edit : fields.Objects("edits")) edits[BytesAt(edit, "name")] = ValueAt(edit);
  const release::Files written = release::WithChanges({}, edits);
  for (const auto& [name, text] : written) {
    if (release::IsSchemaFile(name))
      return absl::InvalidArgumentError(
          absl::StrCat(name, " is the name of a schema, and only 'keelctl config apply' changes those"));
  }
  KEEL_ASSIGN_OR_RETURN(release::Contents wanted, EditedContents(call, stored));
  wanted.files = release::WithChanges(std::move(wanted.files), edits);
  release::SetModes(release::ModesOf(wanted.files), &wanted.files);
  if (wanted.files.empty()) return absl::InvalidArgumentError("a release needs at least one file");
  review->problems = ProblemsOf(written, wanted, &review->warnings);
  return ProposeForAudience(fields, stored, wanted);
}

absl::StatusOr<release::Proposal> ProposeAction(BlockingCall& call, const release::StoredConfig& stored,
                                                Review* review) {
  const std::string action = call.fields().Text("action");
  if (action == "edit") return ProposeEdits(call, stored, review);
  if (action == "copy") return ProposeCopy(call, stored, review);
  if (action == "promote") return release::ProposePromotion(call.commit(), stored);
  if (action == "abort") return release::ProposeAbort(stored);
  if (action != "rollback")
    return absl::InvalidArgumentError("the action must be edit, copy, promote, abort or rollback");
  const auto number = static_cast<int64_t>(call.fields().Number("number", INT64_MAX));
  return release::ProposeRollbackTo(call.commit(), stored, number, /*force=*/false);
}

absl::StatusOr<release::Proposal> AtChosenPace(BlockingCall& call, const release::StoredConfig& stored,
                                               const release::Proposal& proposal, Review* review) {
  const std::string chosen = call.fields().Text("pace");
  if (chosen == "now") return proposal;
  if (chosen != "auto" && !chosen.empty()) return absl::InvalidArgumentError("the pace must be auto, now or empty");
  release::Pace pace{.is_automatic = chosen == "auto", .terms = stored.rollout.value_or(release::Rollout()).terms};
  pace.terms.healthy_for = pace.is_automatic ? kAutomaticHealthyFor : absl::ZeroDuration();
  return release::ReadAndPace(call.commit(), stored, proposal, pace, &review->warnings);
}

// A dry run returns the difference and a fingerprint. The real run needs that, so it does only what the user has seen.
absl::Status MakeChange(BlockingCall& call, Json& answer) {
  const bool is_dry_run = call.fields().Flag("dry_run");
  const std::string seen = call.fields().Text("fingerprint");
  const release::WriteOptions options{
      .author = call.Author(), .message = call.fields().Text("message"), .time = absl::Now()};
  KEEL_ASSIGN_OR_RETURN(const release::StoredConfig stored, ReadNamedConfig(call));
  std::string fingerprint = release::Fingerprint(stored);
  if (seen.substr(0, seen.find('+')) != fingerprint && !(is_dry_run && seen.empty()))
    return absl::AbortedError(absl::StrCat("Somebody else has changed ", stored.prefix, " meanwhile"));
  Review review;
  const Json& problems = review.problems;
  absl::StatusOr<release::Proposal> proposal = ProposeAction(call, stored, &review);
  if (proposal.ok()) proposal = AtChosenPace(call, stored, *proposal, &review);
  KEEL_RETURN_IF_ERROR(call.fields_status());
  KEEL_RETURN_IF_ERROR(proposal.status());
  if (!review.source_id.empty()) absl::StrAppend(&fingerprint, "+", review.source_id);
  if (!is_dry_run && seen != fingerprint) return absl::AbortedError("Somebody else has changed the source meanwhile");
  KEEL_RETURN_IF_ERROR(release::CheckSparesNestedConfigs(call.commit(), stored, *proposal));
  KEEL_ASSIGN_OR_RETURN(const release::Writes writes, release::PlanWrites(stored, *proposal, options));
  answer["number"] = writes.number;
  if (!is_dry_run) {
    if (!problems.empty()) return absl::InvalidArgumentError(problems[0]["message"].get<std::string>());
    return release::Write(call.commit(), stored, writes).status();
  }
  const release::Contents now{stored.files, stored.schemas.value_or(release::Files())};
  const release::Contents next{release::WithChanges(now.files, proposal->changes),
                               proposal->schemas.value_or(now.schemas)};
  answer["changes"] = DifferenceJson(now.All(), next.All());
  const std::optional<release::Rollout>& rollout = proposal->rollout;
  const std::optional<records::StageSelector> audience = proposal->FirstAudience();
  const bool reaches_all = rollout.has_value() && rollout->goal != release::Rollout::Goal::kStage;
  answer["audience"] = audience.has_value() && !reaches_all ? release::AudienceText(*audience) : "all instances";
  answer["in_waves"] = rollout.has_value();
  answer["warnings"] = review.warnings;
  answer["has_effect"] = !writes.txns.empty();
  answer["overwritten"] = proposal->overwritten;
  answer["fingerprint"] = fingerprint;
  answer["problems"] = problems;
  return absl::OkStatus();
}

}  // namespace

Route FindConsoleRoute(const std::string& name) {
  const std::map<std::string_view, Route> routes = {
      {"console/list", ListConfigs},          {"console/state", ShowState},        {"console/files", ShowFiles},
      {"console/difference", ShowDifference}, {"console/compare", ShowComparison}, {"console/check", CheckKeyChange},
      {"console/change", MakeChange}};
  const auto found = routes.find(name);
  return found == routes.end() ? nullptr : found->second;
}

}  // namespace keel::server::configs
