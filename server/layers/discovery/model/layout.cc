#include "server/layers/discovery/model/layout.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "base/string_view.h"

namespace keel::server::consul {

std::string Escape(std::string_view name) {
  return absl::StrReplaceAll(ToAbsl(name), {{"%", "%25"}, {"/", "%2F"}, {"#", "%23"}});
}

std::string Unescape(std::string_view part) {
  return absl::StrReplaceAll(ToAbsl(part), {{"%25", "%"}, {"%2F", "/"}, {"%23", "#"}});
}

std::string NodeOfUuidKey(const std::string& uuid) {
  return "/keel/consul/uuids/" + Escape(absl::AsciiStrToLower(uuid));
}

}  // namespace keel::server::consul
