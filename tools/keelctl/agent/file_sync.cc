#include "tools/keelctl/agent/file_sync.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "server/layers/discovery/consul/agent_protocol.h"
#include "server/transport/http/http_text.h"

namespace keel::ctl::agent {
namespace {

constexpr absl::Duration kSyncPatience = absl::Seconds(10);
constexpr absl::Duration kSyncRetry = absl::Seconds(5);

struct DefinedIds {
  std::set<std::string> services;
  std::set<std::string> checks;
};

DefinedIds IdsOf(const DefinitionFiles& files) {
  DefinedIds ids;
  for (const Definition& definition : files.definitions) {
    for (const consulpb::Registration& instance : definition.add.registrations()) ids.services.insert(instance.id());
    for (const consulpb::Check& check : definition.add.checks()) ids.checks.insert(check.id());
  }
  return ids;
}

const char* RouteOf(const Definition& definition) {
  return definition.add.registrations().empty() ? "check/register" : "service/register";
}

server::HttpRequest FileRequest(const std::string& route, const Definition& definition) {
  server::HttpRequest request{.method = "PUT",
                              .path = "/v1/agent/" + route,
                              .headers = {{server::consul::kFileHeader, definition.file}},
                              .body = definition.json};
  if (!definition.token.empty()) request.headers.emplace_back("X-Consul-Token", definition.token);
  return request;
}

}  // namespace

void FileSync::Reload(server::HttpDone done) {
  absl::MutexLock lock(&mu_);
  reloads_.push_back(std::move(done));
  job_.Wake();
}

std::map<std::string, std::string> FileSync::node_meta() {
  absl::MutexLock lock(&mu_);
  std::map<std::string, std::string> meta = options_.meta;
  meta.insert(node_meta_.begin(), node_meta_.end());
  return meta;
}

void FileSync::AdoptSettings() {
  const NodeSettings& node = files_.node;
  if (node.name != at_start_.name || node.datacenter != at_start_.datacenter || node.Address() != at_start_.Address())
    say_("the files have another node_name, datacenter or address now, which takes effect at the agent's next start");
  if (const absl::Status stored = StoreNodeSettings(options_, node); !stored.ok())
    say_(absl::StrCat("cannot store the node's settings: ", stored.message()));
  absl::MutexLock lock(&mu_);
  node_meta_ = node.meta;
}

void FileSync::Load() {
  files_ = ReadDefinitionFiles(options_);
  for (const std::string& line : files_.errors) say_(line);
  for (const std::string& line : files_.remarks) say_(line);
  unregistered_ = files_.definitions;
  failures_.clear();
  AdoptSettings();
  if (!files_.broken.may_define_anything()) {
    const auto is_in_hcl = [this](const std::string& id) { return files_.broken.Defines(id); };
    registrar_.ForgetFiles([&, ids = IdsOf(files_)](const HostChange& each) {
      if (each.is_instance ? is_in_hcl(each.instance) : std::ranges::any_of(each.checks, is_in_hcl)) return true;
      if (each.is_instance && !ids.services.contains(each.instance))
        dropped_[each.instance] = each.parsed.add().registrations(0).service();
      return (!each.is_instance || ids.services.contains(each.instance)) &&
             std::ranges::includes(ids.checks, each.checks);
    });
  } else {
    // A definition must not take the place of the one in a broken file that has overruled it.
    std::set<std::string> overruled;
    for (const HostChange& change : registrar_.Wanted()) {
      if (files_.lacks_folder ? !change.file.empty() : files_.failed.contains(change.file))
        overruled.insert(SubjectOf(change.parsed.add()));
    }
    std::erase_if(unregistered_, [&](const Definition& each) { return overruled.contains(SubjectOf(each.add)); });
  }
  if (files_.broken.empty()) scripts_.clear();
  for (const Definition& definition : unregistered_) {
    for (const auto& [id, argv] : definition.scripts) scripts_[id] = argv;
  }
  checks_.SetScripts(scripts_);
}

absl::Status FileSync::Put(const std::string& route, const Definition& definition) {
  server::HttpRequest request = FileRequest(route, definition);
  absl::StatusOr<HostChange> change = HostChange::Of(request, options_.node, absl::Now());
  const server::HttpResponse answer =
      change.ok() ? registrar_.Ask(*std::move(change)) : link_.Ask(std::move(request), kSyncPatience);
  is_unserved_ = IsOutage(answer);
  if (answer.status == 200) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat(definition.file, ".json: ", route, " has failed, and will be tried again: ", answer.body));
}

absl::Status FileSync::RemoveUndefined() {
  // This request queues behind the definitions that have waited through an outage, so the list has them.
  server::HttpResponse answer = registrar_.Ask({.file = "all"});
  if (answer.status == 200)
    answer = link_.Ask({.method = "GET", .path = absl::StrCat(server::consul::kAgentRoutes, "state")}, kSyncPatience);
  is_unserved_ = IsOutage(answer);
  consulpb::NodeState state;
  if (answer.status != 200 || !state.ParseFromString(answer.body))
    return absl::UnavailableError("cannot list the node's instances, and will try again: " +
                                  answer.body.substr(0, 500));
  const auto [services, checks] = IdsOf(files_);
  absl::Status removed;
  const auto remove = [&](const std::string& file, const std::string& route) {
    const bool awaits_successor = std::ranges::count(unregistered_, file, &Definition::file) > 0;
    if (file.empty() || awaits_successor || files_.broken.IsEmpty(file)) return false;
    removed.Update(Put(route, {.file = file}));
    return true;
  };
  auto dropped_before = std::exchange(dropped_, {});
  for (const consulpb::Registration& record : state.records()) {
    if (!services.contains(record.id())) dropped_.insert(dropped_before.extract(record.id()));
    const auto succeeds_it = [&](const Definition& each) {
      return !each.add.registrations().empty() && each.add.registrations(0).service() == dropped_.at(record.id());
    };
    if (dropped_.contains(record.id()) ? std::ranges::any_of(unregistered_, succeeds_it)
                                       : files_.broken.may_define_anything())
      continue;
    const bool is_in_hcl = !services.contains(record.id()) && files_.broken.Defines(record.id());
    if (!services.contains(record.id()) && !is_in_hcl && remove(record.file(), "service/deregister/" + record.id())) {
      // A separate check has gone with the instance, so it counts as one with an unknown service_id.
      for (const Definition& each : files_.definitions) {
        if (each.add.checks().empty() || each.add.checks(0).service_id() != record.id()) continue;
        unregistered_.push_back(each);
        removed.Update(absl::NotFoundError(absl::StrCat(each.file, ".json has a check for ", record.id(),
                                                        ", which no file defines; correct its service_id")));
      }
      continue;
    }
    for (const consulpb::Check& check : record.checks()) {
      if (files_.broken.Defines(check.id()) || (is_in_hcl && check.file() == record.file())) continue;
      if (!checks.contains(check.id())) remove(check.file(), "check/deregister/" + check.id());
    }
  }
  return removed;
}

std::set<std::string> FileSync::FindIncomplete() const {
  const std::set<std::string> defined = IdsOf(files_).services;
  std::set<std::string> incomplete;
  bool may_affect_all = false;
  for (const Definition& each : unregistered_) {
    for (const consulpb::Registration& instance : each.add.registrations()) incomplete.insert(instance.id());
    for (const consulpb::Check& check : each.add.checks()) {
      if (!check.service_id().empty()) incomplete.insert(check.service_id());
      // The check is the node's, or its service_id may be misspelt.
      if (!defined.contains(check.service_id()) && !files_.broken.Defines(check.service_id())) may_affect_all = true;
    }
  }
  for (const std::string& id : defined) {
    const bool may_be_overruled = files_.broken.may_define_anything() && files_.broken.Defines(id);
    if (may_affect_all || may_be_overruled || files_.broken.MayCheck(id)) incomplete.insert(id);
  }
  return incomplete;
}

absl::Duration FileSync::Step() {
  std::vector<server::HttpDone> reloads;
  {
    absl::MutexLock lock(&mu_);
    reloads.swap(reloads_);
  }
  is_unserved_ = false;
  registrar_.BeginFiles();
  if (!reloads.empty()) Load();
  const std::vector<std::string> known = std::exchange(failures_, {});
  const auto has_passed = [&](const absl::Status& status) {
    if (!status.ok() && std::ranges::count(known, failures_.emplace_back(status.message())) == 0)
      say_(failures_.back());
    return status.ok();
  };
  std::erase_if(unregistered_,
                [&](const Definition& each) { return !is_unserved_ && has_passed(Put(RouteOf(each), each)); });
  if (is_unserved_ && !reloads.empty()) {
    for (const Definition& each : unregistered_) {
      absl::StatusOr<HostChange> change = HostChange::Of(FileRequest(RouteOf(each), each), options_.node, absl::Now());
      if (change.ok()) registrar_.AcceptDuringOutage(*std::move(change));
    }
  }
  const bool knows_files = !files_.broken.may_define_anything();
  // The flag may only have been forgotten, so without it the registrar removes just the dead instances.
  if ((knows_files || !dropped_.empty()) && !options_.config_dirs.empty() && !is_unserved_)
    has_passed(RemoveUndefined());
  std::set<std::string> incomplete = FindIncomplete();
  if (!incomplete.empty() && !reloads.empty() && !is_unserved_)
    say_("these instances may lack a check, so the new ones are critical until all is loaded: " +
         absl::StrJoin(incomplete, ", "));
  registrar_.EndFiles(std::move(incomplete),
                      knows_files && failures_.empty() ? std::optional(files_.broken) : std::nullopt);
  std::vector<std::string> errors = files_.errors;
  // An outage is the last failure. It does not fail a reload, just as it fails no registration.
  errors.insert(errors.end(), failures_.begin(), failures_.end() - (is_unserved_ && !failures_.empty() ? 1 : 0));
  for (server::HttpDone& done : reloads) {
    if (done != nullptr) done(server::Text(errors.empty() ? 200 : 500, absl::StrJoin(errors, "\n")));
  }
  return failures_.empty() ? Job::kUntilWoken : kSyncRetry;
}

}  // namespace keel::ctl::agent
