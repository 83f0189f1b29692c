#include "server/layers/discovery/consul/definitions.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/status_macros.h"
#include "base/url.h"
#include "server/layers/discovery/checks/probe.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/registrations.h"

namespace keel::server::consul {
namespace {

using consulpb::Check;
using consulpb::Registration;
using rest::JsonFields;

uint64_t ToMilliseconds(absl::Duration duration) { return static_cast<uint64_t>(absl::ToInt64Milliseconds(duration)); }

absl::Status InvalidCheck(const std::string& why) { return absl::InvalidArgumentError("Invalid check: " + why); }

bool IsHttpToken(const std::string& text) {
  return !text.empty() && std::ranges::all_of(text, [](unsigned char c) {
    return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.';
  });
}

void ReadMeta(const JsonFields& fields, const char* name, Registration* owner) {
  for (const auto& [key, value] : fields.TextMap(name)) {
    consulpb::Pair& pair = *owner->add_meta();
    pair.set_name(key);
    pair.set_value(value);
  }
}

absl::StatusOr<Registration> ReadService(const JsonFields& fields, const char* name_field) {
  if (fields.Has("Kind") || fields.Object("Connect").Flag("Native") ||
      !fields.Object("Connect").At("SidecarService").is_null())
    return NotServedError("the service mesh");
  Registration instance;
  instance.set_service(fields.Text(name_field));
  if (instance.service().empty()) return absl::InvalidArgumentError("Missing service name");
  instance.set_id(fields.Text("ID", instance.service()));
  const std::string address = fields.Text("Address");
  const std::optional<IpAddress> ip = IpAddress::Parse(address);
  instance.set_address(ip.has_value() ? ip->ToString() : address);
  instance.set_port(static_cast<uint32_t>(fields.Number("Port", UINT16_MAX)));
  for (const std::string& tag : fields.Texts("Tags")) instance.add_tags(tag);
  ReadMeta(fields, "Meta", &instance);
  instance.set_tag_override(fields.Flag("EnableTagOverride"));
  const JsonFields weights = fields.Object("Weights");
  const auto passing = static_cast<uint32_t>(weights.Number("Passing", UINT16_MAX));
  instance.set_passing_weight(std::max(1u, passing));
  instance.set_warning_weight(passing == 0 ? 1 : static_cast<uint32_t>(weights.Number("Warning", UINT16_MAX)));
  // They are rebuilt, because one field of a wrong type would make clients reject a whole list.
  const JsonFields tagged = fields.Object("TaggedAddresses");
  rest::Json addresses;
  for (const auto& [name, value] : tagged.json().items()) {
    addresses[name] = {{"Address", tagged.Object(name).Text("Address")},
                       {"Port", tagged.Object(name).Number("Port", UINT16_MAX)}};
  }
  if (!addresses.empty()) instance.set_tagged_addresses(addresses.dump());
  return instance;
}

absl::Status ReadHttpProbe(const JsonFields& fields, consulpb::Probe* probe) {
  probe->set_url(absl::StrReplaceAll(fields.Text("HTTP"), {{" ", "%20"}}));
  probe->set_method(fields.Text("Method", "GET"));
  probe->set_body(fields.Text("Body"));
  probe->set_follows_redirects(!fields.Flag("DisableRedirects"));
  if (HostOfUrl(probe->url()).empty()) return InvalidCheck("HTTP must be a URL that begins with http:// or https://");
  if (!IsHttpToken(probe->method())) return InvalidCheck("Method must be one word");
  const JsonFields headers = fields.Object("Header");
  for (const auto& [name, values] : headers.json().items()) {
    for (const std::string& value : headers.Texts(name)) {
      if (!IsHttpToken(name) || name.size() > 256 || std::ranges::any_of(value, absl::ascii_iscntrl))
        return InvalidCheck("a header must have a plain name and one line");
      probe->add_headers(absl::StrCat(name, ": ", value));
    }
  }
  return absl::OkStatus();
}

absl::Status ReadProbe(const JsonFields& fields, const Registrant& from, Check* check) {
  const absl::Duration interval = fields.Duration("Interval");
  if (interval == absl::ZeroDuration()) return InvalidCheck("Interval must be > 0 for Script, HTTP, or TCP checks");
  check->set_period_ms(ToMilliseconds(std::max(interval, absl::Seconds(1))));
  consulpb::Probe& probe = *check->mutable_probe();
  const uint64_t timeout_ms = ToMilliseconds(std::min(fields.Duration("Timeout"), absl::Minutes(1)));
  probe.set_timeout_ms(timeout_ms == 0 ? 10'000 : static_cast<uint32_t>(timeout_ms));
  probe.set_passes(static_cast<uint32_t>(fields.Number("SuccessBeforePassing", UINT32_MAX)));
  probe.set_failures(static_cast<uint32_t>(fields.Number("FailuresBeforeCritical", UINT32_MAX)));
  probe.set_skips_verify(fields.Flag("TLSSkipVerify"));
  probe.set_runs_on_agent(from.is_agent);
  if (!from.is_agent) probe.set_registrant(from.node);
  if (fields.Has("Args")) {
    check->set_kind(Check::SCRIPT);
    if (timeout_ms == 0) probe.set_timeout_ms(30'000);
    return absl::OkStatus();
  }
  check->set_kind(fields.Has("HTTP") ? Check::HTTP : fields.Has("TCP") ? Check::TCP : Check::GRPC);
  if (check->kind() == Check::HTTP) return ReadHttpProbe(fields, &probe);
  std::string target = fields.Text("TCP", fields.Text("GRPC"));
  if (const size_t slash = target.find('/'); slash != std::string::npos && check->kind() == Check::GRPC) {
    probe.set_grpc_service(target.substr(slash + 1));
    target.resize(slash);
  }
  const bool uses_tls = fields.Flag(check->kind() == Check::TCP ? "TCPUseTLS" : "GRPCUseTLS");
  probe.set_url(absl::StrCat(uses_tls ? "https://" : "http://", target.starts_with(':') ? "localhost" : "", target));
  if (!ParseUrl(probe.url()).ok() || HostOfUrl(probe.url()).empty())
    return InvalidCheck("'" + target + "' is not HOST:PORT");
  return absl::OkStatus();
}

// Reads the fields that say nothing of how the check runs.
absl::StatusOr<Check> ReadFixedCheck(const JsonFields& fields) {
  Check check;
  check.set_name(fields.Text("Name"));
  check.set_id(fields.Text("CheckID", check.name()));
  check.set_notes(fields.Text("Notes"));
  check.set_output(fields.Text("Output"));
  check.set_service_id(fields.Text("ServiceID"));
  KEEL_ASSIGN_OR_RETURN(const consulpb::Health health, ParseHealth(fields.Text("Status", "critical")));
  check.set_health(health);
  return check;
}

absl::StatusOr<Check> ReadCheck(const JsonFields& fields, const Registrant& from) {
  for (const char* name : {"Args", "ScriptArgs", "Script", "DockerContainerID", "OSService"}) {
    if (fields.Has(name) && (from.file.empty() || std::string_view(name) != "Args"))
      return InvalidCheck(
          absl::StrCat("Keel runs no scripts (", name,
                       "), except for the args in a file of `keelctl agent`; use that, or a TTL check"));
  }
  for (const char* name : {"UDP", "H2PING", "AliasService", "AliasNode", "TLSServerName"}) {
    if (fields.Has(name)) return NotServedError(absl::StrCat("checks with ", name));
  }
  KEEL_ASSIGN_OR_RETURN(Check check, ReadFixedCheck(fields));
  if (const absl::Duration after = fields.Duration("DeregisterCriticalServiceAfter"); after > absl::ZeroDuration()) {
    check.set_remove_after_ms(ToMilliseconds(std::max(after, absl::Minutes(1))));
  }
  check.set_file(from.file);
  check.set_kind(Check::TTL);
  check.set_period_ms(ToMilliseconds(fields.Duration("TTL")));
  // As in Consul, HTTP counts before TCP, and TCP before GRPC.
  const int kinds =
      (check.period_ms() > 0) + (fields.Has("HTTP") || fields.Has("TCP") || fields.Has("GRPC")) + fields.Has("Args");
  if (kinds != 1)
    return InvalidCheck(kinds == 0 ? "TTL must be > 0 for TTL checks" : "give only one of TTL, HTTP, TCP and GRPC");
  if (check.period_ms() == 0) KEEL_RETURN_IF_ERROR(ReadProbe(fields, from, &check));
  return check;
}

// Rebuilds the Definition of a check in the catalog, so that each field has the type that clients expect.
absl::StatusOr<std::string> ReadDefinition(const JsonFields& fields) {
  constexpr size_t kDefinitionBytesMax = 8u << 10;
  rest::Json definition;
  for (const char* name : {"HTTP", "Method", "Body", "TCP", "UDP", "GRPC", "TLSServerName"}) {
    if (fields.Has(name)) definition[name] = fields.Text(name);
  }
  for (const char* name : {"TLSSkipVerify", "TCPUseTLS", "GRPCUseTLS"}) {
    if (fields.Flag(name)) definition[name] = true;
  }
  for (const char* name : {"Interval", "Timeout", "DeregisterCriticalServiceAfter"}) {
    if (fields.Duration(name) > absl::ZeroDuration()) definition[name] = absl::FormatDuration(fields.Duration(name));
  }
  const JsonFields headers = fields.Object("Header");
  for (const auto& [name, values] : headers.json().items()) definition["Header"][name] = headers.Texts(name);
  std::string text = definition.is_null() ? "" : definition.dump();
  if (text.size() > kDefinitionBytesMax)
    return InvalidCheck(absl::StrCat("its Definition has more than ", kDefinitionBytesMax, " bytes"));
  return text;
}

// An agent tags a service's IP address for both networks, unless the definition does.
void TagOwnAddress(Registration* instance) {
  const std::optional<IpAddress> ip = IpAddress::Parse(instance->address());
  if (!ip.has_value()) return;
  rest::Json addresses = rest::ParseJson(instance->tagged_addresses()).value_or(rest::Json());
  for (const char* network : {"lan_ipv", "wan_ipv"})
    addresses.emplace(absl::StrCat(network, ip->is_v4() ? 4 : 6),
                      rest::Json{{"Address", instance->address()}, {"Port", instance->port()}});
  instance->set_tagged_addresses(addresses.dump());
}

// Calls `read`. A field of a wrong type is reported first, because it may have caused the other error.
absl::StatusOr<consulpb::Request> ReadRequest(
    const rest::Json& body, absl::FunctionRef<absl::Status(const JsonFields&, consulpb::Request*)> read) {
  absl::Status error;
  consulpb::Request request;
  error.Update(read(JsonFields(body, &error), &request));
  if (!error.ok()) return error;
  return request;
}

}  // namespace

absl::StatusOr<consulpb::Request> ParseAgentService(const rest::Json& body, const Registrant& from) {
  return ReadRequest(body, [&from](const JsonFields& fields, consulpb::Request* request) -> absl::Status {
    consulpb::Add& add = *request->mutable_add();
    add.set_node(from.node);
    add.set_keeps_health(true);
    KEEL_ASSIGN_OR_RETURN(Registration instance, ReadService(fields, "Name"));
    instance.set_file(from.file);
    TagOwnAddress(&instance);
    add.set_replaces_twins(true);
    *add.add_registrations() = instance;
    KEEL_RETURN_IF_ERROR(Validate(add));  // Each check repeats the instance's names.
    const std::vector<JsonFields> checks = CheckFields(fields);
    for (const JsonFields& each : checks) {
      Check& check = *add.add_checks();
      KEEL_ASSIGN_OR_RETURN(check, ReadCheck(each, from));
      const std::string number = checks.size() > 1 ? absl::StrCat(":", add.checks_size()) : "";
      check.set_id(each.Text("CheckID", absl::StrCat("service:", instance.id(), number)));
      if (!from.file.empty()) check.set_id(each.Text("ID", check.id()));
      check.set_name(each.Text("Name", absl::StrCat("Service '", instance.service(), "' check")));
      check.set_service_id(instance.id());
    }
    return absl::OkStatus();
  });
}

absl::StatusOr<consulpb::Request> ParseAgentCheck(const rest::Json& body, const Registrant& from) {
  return ReadRequest(body, [&from](const JsonFields& fields, consulpb::Request* request) -> absl::Status {
    if (!fields.Has("Name") && (from.file.empty() || !fields.Has("ID")))
      return absl::InvalidArgumentError("Missing check name");
    consulpb::Add& add = *request->mutable_add();
    add.set_node(from.node);
    add.set_keeps_health(true);
    Check& check = *add.add_checks();
    KEEL_ASSIGN_OR_RETURN(check, ReadCheck(fields, from));
    check.set_id(fields.Text("ID", check.id()));
    return RefuseBuiltInCheck(check.id());
  });
}

absl::StatusOr<consulpb::Request> ParseCatalogRegistration(const rest::Json& body) {
  return ReadRequest(body, [](const JsonFields& fields, consulpb::Request* request) -> absl::Status {
    consulpb::Add& add = *request->mutable_add();
    add.set_node(fields.Text("Node"));
    if (add.node().empty()) return absl::FailedPreconditionError("Must provide node");
    add.set_keeps_node(fields.Flag("SkipNodeUpdate"));
    if (fields.Has("Address")) {
      Registration& node = *add.add_registrations();
      node.set_address(fields.Text("Address"));
      node.set_node_uuid(fields.Text("ID"));
      ReadMeta(fields, "NodeMeta", &node);
      if (fields.Has("TaggedAddresses"))
        node.set_tagged_addresses(rest::Json(fields.TextMap("TaggedAddresses")).dump());
    } else if (!add.keeps_node()) {
      return absl::FailedPreconditionError("Must provide address if SkipNodeUpdate is not set");
    }
    if (fields.Has("Service")) {
      KEEL_ASSIGN_OR_RETURN(*add.add_registrations(), ReadService(fields.Object("Service"), "Service"));
    }
    for (const JsonFields& check : CheckFields(fields)) {
      Check& added = *add.add_checks();
      KEEL_ASSIGN_OR_RETURN(added, ReadFixedCheck(check));
      KEEL_ASSIGN_OR_RETURN(*added.mutable_definition(), ReadDefinition(check.Object("Definition")));
    }
    return absl::OkStatus();
  });
}

absl::StatusOr<consulpb::Request> ParseSession(const rest::Json& body, const std::string& node) {
  return ReadRequest(body, [&node](const JsonFields& fields, consulpb::Request* request) {
    consulpb::Session& session = *request->mutable_create_session();
    session.set_name(fields.Text("Name"));
    session.set_node(fields.Text("Node", node));
    const std::string behavior = fields.Text("Behavior", "release");
    if (behavior != "release" && behavior != "delete")
      return absl::FailedPreconditionError("Invalid Behavior setting '" + behavior + "'");
    session.set_deletes_keys(behavior == "delete");
    session.set_ttl(fields.Text("TTL"));
    const absl::Duration ttl = fields.Duration("TTL");
    if (ttl != absl::ZeroDuration() && (ttl < absl::Seconds(10) || ttl > absl::Hours(24))) {
      return absl::FailedPreconditionError(
          absl::StrCat("Invalid Session TTL '", absl::ToInt64Nanoseconds(ttl), "', must be between [10s=24h0m0s]"));
    }
    // Clients such as Patroni rely on a session lasting twice its TTL.
    session.set_lease_seconds(static_cast<uint32_t>(absl::ToInt64Seconds(absl::Ceil(2 * ttl, absl::Seconds(1)))));
    absl::Duration delay = fields.Has("LockDelay") ? fields.Duration("LockDelay") : absl::Seconds(15);
    if (delay < absl::Microseconds(1))
      delay = absl::Seconds(absl::ToInt64Nanoseconds(delay));  // A small number means seconds.
    session.set_lock_delay_nanos(static_cast<uint64_t>(absl::ToInt64Nanoseconds(delay)));
    if (fields.At("Checks").is_null() && fields.At("NodeChecks").is_null()) session.add_node_checks(kSerfHealth);
    for (const char* name : {"Checks", "NodeChecks"}) {
      for (const std::string& check : fields.Texts(name)) session.add_node_checks(check);
    }
    for (const JsonFields& check : fields.Objects("ServiceChecks")) session.add_service_checks(check.Text("ID"));
    return absl::OkStatus();
  });
}

absl::StatusOr<consulpb::Request> ParseTxn(const rest::Json& body) {
  if (!body.is_array())
    return absl::InvalidArgumentError("Failed to parse body: a transaction is a list of operations");
  absl::Status error;
  consulpb::Request request;
  consulpb::Txn& txn = *request.mutable_txn();
  for (const rest::Json& each : body) {
    const JsonFields fields = JsonFields(each, &error).Object("KV");
    if (fields.json().is_null()) error.Update(NotServedError("operations other than KV in a transaction"));
    consulpb::Operation::Verb verb = {};
    if (!consulpb::Operation::Verb_Parse(absl::AsciiStrToUpper(absl::StrReplaceAll(fields.Text("Verb"), {{"-", "_"}})),
                                         &verb)) {
      error.Update(absl::InvalidArgumentError("unknown KV verb \"" + fields.Text("Verb") + "\""));
    }
    consulpb::Operation& op = *txn.add_operations();
    op.set_verb(verb);
    op.set_key(fields.Text("Key"));
    op.set_flags(fields.Number("Flags"));
    op.set_index(fields.Number("Index"));
    op.set_session(fields.Text("Session"));
    if (!absl::Base64Unescape(fields.Text("Value"), op.mutable_value())) fields.Refuse("Value", "base64");
    KEEL_RETURN_IF_ERROR(error);
  }
  return request;
}

absl::StatusOr<consulpb::Health> ParseHealth(const std::string& name) {
  consulpb::Health health = {};
  if (consulpb::Health_Parse(absl::AsciiStrToUpper(name), &health)) return health;
  return absl::InvalidArgumentError("Invalid check status: '" + name + "'");
}

absl::Status NotServedError(const std::string& what) {
  return absl::UnimplementedError("Keel does not serve " + what + "; docs/consul.md lists its differences from Consul");
}

std::vector<JsonFields> CheckFields(const JsonFields& fields) {
  std::vector<JsonFields> checks = fields.Objects("Checks");
  // Some clients send a check with empty fields when there is none.
  const JsonFields single = fields.Object("Check");
  for (const auto& [name, value] : single.json().items()) {
    if (!single.Has(name) || value == 0) continue;
    checks.insert(checks.begin(), single);
    break;
  }
  return checks;
}

absl::Status RefuseBuiltInCheck(const std::string& id) {
  return id == kSerfHealth ? InvalidCheck("serfHealth is built in; choose another ID") : absl::OkStatus();
}

}  // namespace keel::server::consul
