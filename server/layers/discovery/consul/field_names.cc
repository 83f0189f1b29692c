#include "server/layers/discovery/consul/field_names.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::server::consul {
namespace {

constexpr char kCommonFields[] = " namespace partition peername token writerequest createindex modifyindex datacenter ";
constexpr char kServiceFields[] =
    " kind id name service tags address taggedaddresses meta port socketpath weights enabletagoverride check checks "
    "proxy connect locality contenthash ";
constexpr char kCheckFields[] =
    " id checkid name notes status output node serviceid servicename servicetags type definition exposedport args "
    "script scriptargs shell dockercontainerid osservice interval timeout ttl http header method body disableredirects "
    "tcp tcpusetls udp grpc grpcusetls h2ping h2pingusetls aliasnode aliasservice tlsservername tlsskipverify "
    "outputmaxsize successbeforepassing failuresbeforewarning failuresbeforecritical deregistercriticalserviceafter ";

// The fields of each Body, in lower case and without underscores.
constexpr const char* kFieldsOfBody[] = {
    kServiceFields,
    kCheckFields,
    " status output ",
    " id node address taggedaddresses nodemeta service check checks skipnodeupdate locality ",
    " node address serviceid checkid ",
    " kv node service check session "};
constexpr std::pair<std::string_view, const char*> kNestedFields[] = {{"service", kServiceFields},
                                                                      {"check", kCheckFields},
                                                                      {"checks", kCheckFields},
                                                                      {"weights", " passing warning "},
                                                                      {"kv", " verb key value flags index session "}};

absl::Status CheckNamesIn(const rest::Json& json, const char* known) {
  if (json.is_array()) {
    for (const rest::Json& each : json) KEEL_RETURN_IF_ERROR(CheckNamesIn(each, known));
  }
  if (!json.is_object()) return absl::OkStatus();
  for (const auto& [given, value] : json.items()) {
    if (value.empty() || value == "" || value == false) continue;
    std::string name = absl::AsciiStrToLower(given);
    std::erase(name, '_');
    const std::string word = absl::StrCat(" ", name, " ");
    if (!absl::StrContains(known, word) && !absl::StrContains(kCommonFields, word))
      return absl::InvalidArgumentError(
          absl::StrCat("Request decode failed: json: unknown field \"", given.substr(0, 200), "\""));
    for (const auto& [nested, fields] : kNestedFields) {
      // The other operations of a transaction are refused as a whole.
      if (name == nested && (name == "kv" || !absl::StrContains(known, " kv ")))
        KEEL_RETURN_IF_ERROR(CheckNamesIn(value, fields));
    }
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status CheckFieldNames(const rest::Json& body, Body kind) {
  return CheckNamesIn(body, kFieldsOfBody[static_cast<size_t>(kind)]);
}

absl::StatusOr<rest::Json> ParseBody(const std::string& text, Body kind) {
  KEEL_ASSIGN_OR_RETURN(rest::Json body, rest::ParseJson(text));
  KEEL_RETURN_IF_ERROR(CheckFieldNames(body, kind));
  return body;
}

}  // namespace keel::server::consul
