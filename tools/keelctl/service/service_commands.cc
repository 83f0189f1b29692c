#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "client/src/retry_policy.h"
#include "client/src/service_instances.h"
#include "keel/cached_prefix.h"
#include "keel/service_registry.h"
#include "records/service.h"
#include "records/service_checks.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/keel_calls.h"
#include "tools/keelctl/labels.h"
#include "tools/keelctl/service/service_run_command.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

// The further fields are those of an instance that came through Consul's or Eureka's API.
struct ListedInstance : ServiceInstance {
  std::string id = {};
  std::string node = {};
  records::InstanceChecks checks = {};

  bool warns() const { return report.health == InstanceHealth::kPassing && checks.warns(); }
};
using ServiceList = std::map<std::string, std::vector<ListedInstance>>;

struct ServiceQuery {
  std::string name;
  std::vector<std::string> tags;
  std::string address;
};

// Quotes text that has control characters or invalid UTF-8, so that stored data cannot control the terminal.
std::string ServiceText(const std::string& text) {
  const bool is_plain = IsUtf8(text) && text.find("\xc2\x9b") == std::string::npos &&
                        std::ranges::none_of(text, [](unsigned char c) { return c < 0x20 || c == 0x7f; });
  return is_plain ? text : GoQuote(text);
}

std::string HealthText(const ListedInstance& instance) {
  if (instance.report.health == InstanceHealth::kLeaving) return "leaving";
  return instance.report.health == InstanceHealth::kPassing ? "passing" : "failing";
}

std::string StatusText(const ListedInstance& instance) { return instance.warns() ? "warning" : HealthText(instance); }

std::string StateText(const ListedInstance& instance) {
  return StatusText(instance) + (instance.is_retained ? " (retained)" : "");
}

std::string TagsText(const ListedInstance& instance) {
  return ServiceText(absl::StrJoin(instance.metadata, ",", absl::PairFormatter("=")));
}

nlohmann::ordered_json InstanceJson(const std::string& service, const ListedInstance& instance) {
  nlohmann::ordered_json json = {{"service", service},
                                 {"address", instance.address},
                                 {"health", HealthText(instance)},
                                 {"retained", instance.is_retained},
                                 {"weight", instance.weight},
                                 {"tags", instance.metadata},
                                 {"output", instance.report.output}};
  if (instance.id.empty()) return json;
  json["status"] = StatusText(instance);
  json["id"] = instance.id;
  json["node"] = instance.node;
  json["checks"] = instance.checks.statuses;
  return json;
}

void PrintServicesJson(Context& context, const ServiceList& services) {
  nlohmann::ordered_json all = nlohmann::ordered_json::array();
  for (const auto& [name, instances] : services) {
    for (const ListedInstance& instance : instances) all.push_back(InstanceJson(name, instance));
  }
  context.out << JsonLine(all);
}

// The library lists addresses. This has one entry for each record, under the name that was registered.
absl::StatusOr<ServiceList> ReadInstances(Client& connected, const std::string& name) {
  ServiceList services;
  std::set<std::string> addresses;
  for (const std::string& prefix : records::CatalogPrefixes(name)) {
    const bool is_other_spelling = !name.empty() && prefix != records::CatalogPrefix(name);
    const absl::StatusOr<RangeResponse> found = connected.kv().Get(prefix, {.prefix = true});
    if (absl::IsPermissionDenied(found.status()) && (is_other_spelling || !services.empty())) continue;
    KEEL_RETURN_IF_ERROR(found.status());
    for (const KeyValue& kv : found->kvs) {
      const std::optional<records::Instance> record = records::DecodeCatalogRecord(kv.key, kv.value);
      if (!record.has_value() || (is_other_spelling && record->id.empty())) continue;
      const records::InstanceChecks checks = records::DecodeChecks(kv.value);
      const std::string& spelled = absl::EqualsIgnoreCase(checks.name, record->service) ? checks.name : record->service;
      services[name.empty() ? spelled : name].push_back(
          {client::FromRecord(*record), record->id, record->node, checks});
      addresses.insert(record->address);
    }
  }
  if (name.empty()) return services;
  // Some clients write only an endpoint.
  const std::string prefix = records::EndpointPrefix(name);
  const absl::StatusOr<RangeResponse> endpoints = connected.kv().Get(prefix, {.prefix = true});
  if (absl::IsPermissionDenied(endpoints.status()) && !services.empty() && records::PublishedName(name) != name)
    return services;
  KEEL_RETURN_IF_ERROR(endpoints.status());
  for (const KeyValue& kv : endpoints->kvs) {
    const auto instance = client::InstanceFromJson(kv.key.substr(prefix.size()), kv.value);
    if (instance.has_value() && addresses.insert(instance->address).second) services[name].push_back({*instance});
  }
  return services;
}

// Keeps the healthiest instance of each address. REQUIRES: FindInstances() has sorted them.
void MergeAddresses(ServiceList* services) {
  const auto is_twin = [](const ListedInstance& a, const ListedInstance& b) { return a.address == b.address; };
  for (auto& [name, instances] : *services)
    instances.erase(std::unique(instances.begin(), instances.end(), is_twin), instances.end());
}

// Returns the instances that have all the query's tags. Services with no such instance are left out.
absl::StatusOr<ServiceList> FindInstances(Context& context, const ServiceQuery& query) {
  KEEL_ASSIGN_OR_RETURN(const auto tags, ParseLabels("--tag", query.tags));
  KEEL_ASSIGN_OR_RETURN(Client* const connected, context.client());
  KEEL_ASSIGN_OR_RETURN(ServiceList services, ReadInstances(*connected, query.name));
  for (auto& [name, instances] : services) {
    std::erase_if(instances, [&](const ListedInstance& each) { return !std::ranges::includes(each.metadata, tags); });
    std::ranges::stable_sort(instances, {}, [](const ListedInstance& each) {
      return std::tuple(each.address, each.report.health, each.warns());
    });
  }
  std::erase_if(services, [](const auto& service) { return service.second.empty(); });
  return services;
}

Outcome NoSuchInstance(const ServiceQuery& query) {
  return {kExitError,
          absl::StrCat("service '", query.name, "' has no instance", query.tags.empty() ? "" : " with these tags",
                       "; 'keelctl service list' shows the services")};
}

Outcome ListServices(Context& context, const ServiceQuery& query) {
  const auto services = FindInstances(context, query);
  if (!services.ok()) return Outcome::Of(services.status());
  if (context.flags.format == Format::kJson) {
    PrintServicesJson(context, *services);
  } else if (query.name.empty()) {
    Table table({"service", "passing", "failing", "retained", "warning"});
    for (const auto& [name, instances] : *services) {
      std::map<std::string, int> count;
      for (const ListedInstance& each : instances) ++count[each.is_retained ? "retained" : StatusText(each)];
      table.AddRow({ServiceText(name), absl::StrCat(count["passing"]), absl::StrCat(count["failing"]),
                    absl::StrCat(count["retained"]), absl::StrCat(count["warning"])});
    }
    context.out << table.ToString();
  } else if (services->empty()) {
    return NoSuchInstance(query);
  } else {
    Table table({"address", "health", "weight", "tags", "output", "id", "node", "checks"});
    for (const ListedInstance& each : services->begin()->second) {
      table.AddRow({ServiceText(each.address), StateText(each), absl::StrCat(each.weight), TagsText(each),
                    ServiceText(each.report.output), ServiceText(each.id), ServiceText(each.node),
                    ServiceText(absl::StrJoin(each.checks.statuses, ",", absl::PairFormatter("=")))});
    }
    context.out << table.ToString();
  }
  return Outcome::Ok();
}

Outcome ResolveService(Context& context, const ServiceQuery& query) {
  if (query.name.empty()) return Outcome::BadArguments("the name of the service is empty");
  auto services = FindInstances(context, query);
  if (!services.ok()) return Outcome::Of(services.status());
  if (services->empty()) return NoSuchInstance(query);
  MergeAddresses(&*services);
  std::vector<ListedInstance>& instances = services->begin()->second;
  std::erase_if(instances, [](const ListedInstance& each) { return each.report.health != InstanceHealth::kPassing; });
  if (instances.empty()) {
    return {kExitError, absl::StrCat("no instance of '", query.name, "' is passing; 'keelctl service list ", query.name,
                                     "' says why")};
  }
  if (context.flags.format == Format::kJson) {
    PrintServicesJson(context, *services);
  } else {
    for (const ListedInstance& each : instances) context.out << ServiceText(each.address) << "\n";
  }
  return Outcome::Ok();
}

// Prints a line for each instance that differs from what was printed before.
class InstanceChangePrinter {
 public:
  explicit InstanceChangePrinter(Context& context) : context_(context) {}

  void Print(ServiceList services) {
    MergeAddresses(&services);
    auto gone = std::exchange(lines_, {});
    for (const auto& [name, instances] : services) {
      for (const ListedInstance& instance : instances) {
        if (instance.report.health == InstanceHealth::kLeaving) continue;
        const std::string& line = lines_[{name, instance.address}] = Line(name, instance);
        const auto before = gone.extract({name, instance.address});
        if (before.empty() || before.mapped() != line) context_.out << line;
      }
    }
    for (const auto& [id, line] : gone) {
      context_.out << (is_json() ? JsonLine({{"service", id.first}, {"address", id.second}, {"health", "gone"}})
                                 : absl::StrCat(ServiceText(id.first), " ", ServiceText(id.second), " gone\n"));
    }
    context_.out.flush();
  }

 private:
  bool is_json() const { return context_.flags.format == Format::kJson; }
  std::string Line(const std::string& name, const ListedInstance& instance) const {
    if (is_json()) return JsonLine(InstanceJson(name, instance));
    std::vector<std::string> words = {ServiceText(name), ServiceText(instance.address), StateText(instance),
                                      TagsText(instance), ServiceText(instance.report.output)};
    std::erase(words, "");
    return absl::StrJoin(words, " ") + "\n";
  }

  Context& context_;
  // The last line printed for each service and address.
  std::map<std::pair<std::string, std::string>, std::string> lines_;
};

Outcome WatchServices(Context& context, const ServiceQuery& query) {
  const auto connected = context.client();
  if (!connected.ok()) return Outcome::Of(connected.status(), kExitBadConnection);
  std::vector<std::string> prefixes = records::CatalogPrefixes(query.name);
  if (!query.name.empty()) prefixes.push_back(records::EndpointPrefix(query.name));
  std::atomic<bool> has_changed = true;
  std::vector<std::unique_ptr<CachedPrefix>> caches;
  for (const std::string& prefix : prefixes) {
    auto cache =
        CachedPrefix::Open(**connected, prefix, {.on_update = [&](const PrefixUpdate&) { has_changed = true; }});
    const bool is_other_spelling = prefixes.size() > 2 && prefix == prefixes.front();
    if (is_other_spelling && absl::IsPermissionDenied(cache.status())) continue;
    if (!cache.ok()) return Outcome::Of(cache.status());
    caches.push_back(*std::move(cache));
  }
  Interrupt::Install();
  InstanceChangePrinter printer(context);
  bool was_away = false;
  do {
    // List again after a change. Also do so while disconnected, to find out whether the error is permanent.
    if (!has_changed.exchange(false) && caches.front()->connection().status.ok()) continue;
    const auto services = FindInstances(context, query);
    const absl::Status& status = services.status();
    if (!status.ok() && !client::IsWorthAnotherTry(status)) return Outcome::Of(status);
    if (std::exchange(was_away, !status.ok()) == status.ok()) {
      context.err << (status.ok() ? "connected again" : ErrorText(status) + "; trying again") << '\n' << std::flush;
    }
    if (status.ok()) {
      printer.Print(*services);
    } else {
      has_changed = true;
    }
  } while (context.out.good() && !Interrupt::Wait(absl::Milliseconds(100)));
  return Outcome::Ok();
}

// Several registrations may share an address, and the address takes calls until all are drained.
absl::Status DrainAddress(Context& context, const ServiceQuery& query, bool resumes) {
  if (query.name.empty()) return absl::InvalidArgumentError("the name of the service is empty");
  KEEL_ASSIGN_OR_RETURN(Client* const connected, context.client());
  absl::Status outcome =
      absl::NotFoundError(absl::StrCat("the catalog has no instance of '", query.name, "' at '", query.address,
                                       "'; 'keelctl service list ", query.name, "' shows the addresses"));
  for (const std::string& prefix : records::CatalogPrefixes(query.name)) {
    const bool is_other_spelling = prefix != records::CatalogPrefix(query.name);
    const absl::StatusOr<RangeResponse> found = connected->kv().Get(prefix + query.address, {.prefix = true});
    if (absl::IsPermissionDenied(found.status()) && (is_other_spelling || outcome.ok())) continue;
    KEEL_RETURN_IF_ERROR(found.status());
    for (const KeyValue& kv : found->kvs) {
      const std::optional<records::Instance> instance = records::DecodeCatalogRecord(kv.key, kv.value);
      if (!instance.has_value() || instance->address != query.address || (is_other_spelling && instance->id.empty()))
        continue;
      api::DrainRequest request;
      request.set_key(kv.key);
      request.set_resumes(resumes);
      KEEL_ASSIGN_OR_RETURN(const api::DrainResponse response, CallDrain(*connected, request));
      context.out << response.outcome() << "\n";
      outcome = absl::OkStatus();
    }
  }
  return outcome;
}

}  // namespace

void AddServiceCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* service = AddGroup(app, "service", "register programs as services, and find their instances");
  AddServiceRunCommand(*service, context, outcome);
  const auto query = std::make_shared<ServiceQuery>();
  const auto add = [&](const char* name, const char* help, Outcome (*body)(Context&, const ServiceQuery&)) {
    CLI::App* command = AddCommand(*service, name, help, Formats::kTextOrJson, context, outcome,
                                   [&context, query, body] { return body(context, *query); });
    command->add_option("--tag", query->tags, "only instances with this NAME=VALUE; may be repeated");
    return command->add_option("name", query->name, "name of the service");
  };
  add("list", "list the services, or the instances of one with their health", ListServices);
  add("watch", "print the instances of all services or of one, then every change", WatchServices);
  add("resolve", "print the addresses of the passing instances", ResolveService)->required();
  for (const bool resumes : {false, true}) {
    CLI::App* command = AddCommand(
        *service, resumes ? "resume" : "drain",
        resumes ? "bring a drained instance back" : "take an instance out of DNS and discovery while it runs on",
        Formats::kIgnored, context, outcome,
        [&context, query, resumes] { return Outcome::Of(DrainAddress(context, *query, resumes)); });
    command->add_option("name", query->name, "name of the service")->required();
    command->add_option("address", query->address, "HOST:PORT of the instance")->required();
  }
}

}  // namespace keel::ctl
