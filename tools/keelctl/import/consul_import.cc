#include "tools/keelctl/import/consul_import.h"

#include <set>
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/discovery/consul/definitions.h"
#include "server/layers/discovery/model/family.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/maintenance.h"
#include "server/layers/discovery/model/public_records.h"
#include "server/layers/discovery/model/registrations.h"
#include "server/layers/discovery/model/txn.h"
#include "tools/keelctl/http_get.h"
#include "tools/keelctl/keel_calls.h"

namespace keel::ctl {
namespace {

using server::rest::JsonFields;

constexpr size_t kConsulPageBytesMax = size_t{2} << 30;

// Returns the key that shows a later import that this instance or check of a node has been imported before.
std::string ImportMark(const std::string& node, const char* kind, const std::string& id) {
  using server::consul::Escape;
  return absl::StrCat("/keel/imported/", Escape(node), "/", kind, "/", Escape(id));
}

// REQUIRES: `add` has passed FollowAgent().
bool IsForAgent(const consulpb::Add& add) {
  return add.node() == add.registrations(0).imported_name() && add.node() != add.registrations(0).address();
}

class ConsulImporter {
 public:
  ConsulImporter(const ConsulImportOptions& options, Client& client, ConsulImportReport* report)
      : options_(options), client_(client), report_(*report) {}

  absl::Status CopyKeys() {
    // Unlike the read below, this one does not answer 404 for an empty store.
    KEEL_ASSIGN_OR_RETURN(const nlohmann::json folders, Fetch("kv/?consistent&keys&separator=/"));
    if (folders.empty()) return absl::OkStatus();
    KEEL_ASSIGN_OR_RETURN(const nlohmann::json entries, Fetch("kv/?consistent&recurse"));
    consulpb::Request batch;
    for (const nlohmann::json& entry : entries) {
      absl::Status error;
      const JsonFields fields(entry, &error);
      consulpb::Operation& op = *batch.mutable_txn()->add_operations();
      op.set_verb(options_.overwrites ? consulpb::Operation::SET : consulpb::Operation::CAS);
      op.set_key(fields.Text("Key"));
      op.set_flags(fields.Number("Flags"));
      if (!absl::Base64Unescape(fields.Text("Value"), op.mutable_value())) fields.Refuse("Value", "base64");
      KEEL_RETURN_IF_ERROR(error);
      report_.locks += fields.Has("Session");
      if (batch.txn().operations_size() == server::consul::kTxnOperationsMax ||
          batch.ByteSizeLong() > server::consul::kValueBytesMax) {
        KEEL_RETURN_IF_ERROR(WriteKeys(std::exchange(batch, {})));
      }
    }
    return WriteKeys(batch);
  }

  absl::Status CopyServices() {
    KEEL_ASSIGN_OR_RETURN(const nlohmann::json services, Fetch("catalog/services?consistent"));
    for (const auto& [name, tags] : services.items()) {
      if (name == "consul") continue;
      std::string path = "health/service/";
      for (const char c : name) absl::StrAppend(&path, "%", absl::Hex(static_cast<uint8_t>(c), absl::kZeroPad2));
      KEEL_ASSIGN_OR_RETURN(const nlohmann::json entries, Fetch(path + "?consistent"));
      for (const nlohmann::json& entry : entries) {
        absl::Status error;
        const JsonFields fields(entry, &error);
        const absl::StatusOr<consulpb::Request> request = RegistrationOf(fields);
        error.Update(request.status());
        if (error.ok()) {
          error = WriteInstance(*request);
          if (!absl::IsInvalidArgument(error)) KEEL_RETURN_IF_ERROR(error);
        }
        if (error.ok()) continue;
        report_.left_out.push_back(absl::StrCat(fields.Object("Service").Text("ID"), " on ",
                                                fields.Object("Node").Text("Node"), ": ", error.message()));
      }
    }
    return absl::OkStatus();
  }

 private:
  absl::StatusOr<nlohmann::json> Fetch(const std::string& path) const {
    KEEL_ASSIGN_OR_RETURN(const HttpPage page, HttpGet(options_.url, "/v1/" + path, options_.tls, absl::Minutes(10),
                                                       {options_.token, kConsulPageBytesMax}));
    nlohmann::json json = nlohmann::json::parse(page.body, nullptr, /*allow_exceptions=*/false);
    if (!json.is_structured())
      return absl::FailedPreconditionError(options_.url + " does not answer as Consul does; check --from");
    return json;
  }

  absl::StatusOr<api::ImportResponse> Send(const consulpb::Request& request) {
    api::ImportRequest wrapped;
    wrapped.set_family(server::consul::kFamily);
    wrapped.set_request(request.SerializeAsString());
    return CallImport(client_, wrapped);
  }

  // Sends the batch again without the keys that exist, until it passes.
  absl::Status WriteKeys(consulpb::Request batch) {
    auto& operations = *batch.mutable_txn()->mutable_operations();
    while (!operations.empty()) {
      KEEL_ASSIGN_OR_RETURN(const api::ImportResponse response, Send(batch));
      consulpb::TxnReply reply;
      if (!reply.ParseFromString(response.reply())) return absl::DataLossError("the member's reply is malformed");
      if (reply.failures().empty()) break;
      for (auto failure = reply.failures().rbegin(); failure != reply.failures().rend(); ++failure) {
        if (!failure->is_conflict() || std::cmp_greater_equal(failure->operation(), operations.size()))
          return absl::FailedPreconditionError(failure->text());
        operations.DeleteSubrange(static_cast<int>(failure->operation()), 1);
        ++report_.existing;
      }
    }
    report_.keys += operations.size();
    return absl::OkStatus();
  }

  // A node that has an agent is named by its address, so that its programs find their own registrations.
  absl::StatusOr<consulpb::Request> RegistrationOf(const JsonFields& entry) const {
    bool has_agent = false;
    const JsonFields node = entry.Object("Node");
    nlohmann::json body = node.json();
    body["NodeMeta"] = node.At("Meta");
    body["Service"] = entry.At("Service");
    for (const JsonFields& check : entry.Objects("Checks")) {
      if (check.Text("CheckID") != server::consul::kSerfHealth) {
        body["Checks"].push_back(check.json());
      } else if (check.Text("Status") == "passing") {
        body["Node"] = node.Text("Address");
        has_agent = true;
      } else {
        return absl::FailedPreconditionError("its node is down");
      }
    }
    // Without a check, the instance would outlive its host.
    const std::string id = entry.Object("Service").Text("ID");
    const auto is_own = [&id](const JsonFields& check) {
      return check.Text("ServiceID") == id && check.Text("CheckID") != server::consul::MaintenanceCheckId(id);
    };
    if (has_agent && std::ranges::none_of(entry.Objects("Checks"), is_own))
      body["Checks"].push_back(
          {{"CheckID", "imported:" + id}, {"Name", "Imported"}, {"ServiceID", id}, {"Status", "passing"}});
    KEEL_ASSIGN_OR_RETURN(consulpb::Request request, server::consul::ParseCatalogRegistration(body));
    if (!has_agent) return request;
    request.mutable_add()->mutable_registrations(0)->set_imported_name(node.Text("Node"));
    for (consulpb::Check& check : *request.mutable_add()->mutable_checks()) {
      const auto takes_heartbeats = [&check](const JsonFields& each) {
        return each.Text("CheckID") == check.id() && each.Text("Type") == "ttl";
      };
      if (server::consul::IsMaintenance(check)) {
        check.set_kind(consulpb::Check::MAINTENANCE);
      } else if (!check.service_id().empty() || std::ranges::any_of(entry.Objects("Checks"), takes_heartbeats)) {
        // Nothing runs these checks here, so they must not pass for ever.
        check.set_kind(consulpb::Check::TTL);
        check.set_period_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(options_.check_ttl)));
        check.set_is_imported(!check.service_id().empty());
      }
    }
    return request;
  }

  // Sends the instance to the node of Keel's agent, if one has its host's name already. That node keeps its own checks.
  absl::Status FollowAgent(consulpb::Add* add) {
    const std::string& name = add->registrations(0).imported_name();
    if (name.empty()) return absl::OkStatus();
    KEEL_ASSIGN_OR_RETURN(const auto found, client_.kv().Get(server::consul::RegistrationKey(name, "")));
    consulpb::Registration node;
    if (found.kvs.empty() || !node.ParseFromString(found.kvs[0].value) || node.agent().empty()) return absl::OkStatus();
    add->set_node(name);
    auto& checks = *add->mutable_checks();
    const auto is_known = [&node](const consulpb::Check& check) {
      return server::consul::FindCheck(node, check.id()) != nullptr;
    };
    checks.erase(std::remove_if(checks.begin(), checks.end(), is_known), checks.end());
    return absl::OkStatus();
  }

  // What has happened through an agent is newer than anything in Consul.
  bool Overwrites(const consulpb::Add& add) const { return options_.overwrites && !IsForAgent(add); }

  // Returns whether an earlier import has copied a record, which must then not come back if Keel has removed it since.
  absl::StatusOr<bool> IsSettled(const consulpb::Add& add, const std::string& mark) {
    KEEL_ASSIGN_OR_RETURN(const auto found, client_.kv().Get(mark));
    return !found.kvs.empty() && !Overwrites(add);
  }

  // Returns whether Keel has the instance, and keeps it. Its program may have registered it on another node.
  absl::StatusOr<bool> Stays(const consulpb::Add& add, const consulpb::Registration& instance) {
    namespace consul = server::consul;
    KEEL_ASSIGN_OR_RETURN(const auto known, client_.kv().Get(consul::RegistrationKey(add.node(), instance.id())));
    if (!known.kvs.empty()) return !Overwrites(add);
    const std::string address = consul::PublicAddress(instance, add.registrations(0));
    const std::string key = consul::PublicPrefixes(instance.service()).catalog + address;
    KEEL_ASSIGN_OR_RETURN(const auto listed, client_.kv().Get(key, {.prefix = true}));
    return std::ranges::any_of(listed.kvs, [&](const KeyValue& kv) {
      const std::optional<records::Instance> record = records::DecodeCatalogRecord(kv.key, kv.value);
      return record.has_value() && record->id == instance.id() && record->address == address &&
             !copied_.contains(consul::RegistrationKey(record->node, record->id));
    });
  }

  absl::Status WriteInstance(consulpb::Request request) {
    consulpb::Add& add = *request.mutable_add();
    const std::string source = add.node();
    const consulpb::Registration& instance = *add.registrations().rbegin();
    KEEL_RETURN_IF_ERROR(FollowAgent(&add));
    std::vector<std::string> marks = {ImportMark(source, "instances", instance.id())};
    KEEL_ASSIGN_OR_RETURN(const bool is_settled, IsSettled(add, marks[0]));
    KEEL_ASSIGN_OR_RETURN(const bool stays, Stays(add, instance));
    if (is_settled || stays) {
      ++report_.existing;
      return is_settled ? absl::OkStatus() : client_.kv().Put(marks[0], "").status();
    }
    for (int i = add.checks_size() - 1; i >= 0; --i) {
      if (!add.checks(i).service_id().empty()) continue;
      std::string mark = ImportMark(source, "checks", add.checks(i).id());
      KEEL_ASSIGN_OR_RETURN(const bool has_check, IsSettled(add, mark));
      has_check ? add.mutable_checks()->DeleteSubrange(i, 1) : marks.push_back(std::move(mark));
    }
    KEEL_RETURN_IF_ERROR(Send(request).status());
    for (const std::string& mark : marks) KEEL_RETURN_IF_ERROR(client_.kv().Put(mark, "").status());
    copied_.insert(server::consul::RegistrationKey(add.node(), instance.id()));
    ++report_.instances;
    report_.checks += add.checks_size();
    return absl::OkStatus();
  }

  const ConsulImportOptions& options_;
  Client& client_;
  ConsulImportReport& report_;
  std::set<std::string> copied_;  // The keys of the instances that this run has written.
};

}  // namespace

absl::Status ImportConsul(const ConsulImportOptions& options, Client& client, ConsulImportReport* report) {
  ConsulImporter importer(options, client, report);
  KEEL_RETURN_IF_ERROR(importer.CopyKeys());
  return importer.CopyServices();
}

}  // namespace keel::ctl
