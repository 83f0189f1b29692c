#include "server/layers/discovery/dns/names.h"

#include <arpa/inet.h>
#include <algorithm>
#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/string_view.h"

namespace keel::server::dns {
namespace {

constexpr size_t kLabelBytesMax = 63;
constexpr size_t kHostNameBytesMax = 253;

bool IsHostLabel(const std::string& label) {
  return !label.empty() && label.size() <= kLabelBytesMax &&
         label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos;
}

bool ConsumeSuffix(const Labels& suffix, Labels* name) {
  if (name->size() < suffix.size() || !std::equal(suffix.rbegin(), suffix.rend(), name->rbegin())) return false;
  name->resize(name->size() - suffix.size());
  return true;
}

Subject::Kind ReadAddress(const Labels& name, Subject* subject) {
  if (name.empty()) return Subject::Kind::kBranch;
  const std::string& hex = name.front();
  if (name.size() > 1 || (hex.size() != 8 && hex.size() != 32) || !std::ranges::all_of(hex, absl::ascii_isxdigit)) {
    return Subject::Kind::kNothing;
  }
  subject->address = absl::HexStringToBytes(hex);
  return Subject::Kind::kAddress;
}

// Reads NAME, TAG.NAME or _NAME._TAG.
Subject::Kind ReadService(const Labels& name, Subject* subject) {
  if (name.empty() || (name.size() == 1 && name.back().starts_with('_'))) return Subject::Kind::kBranch;
  if (name.back().starts_with('_')) {
    if (name.size() == 2 && name.front().starts_with('_')) subject->service = name.front().substr(1);
    if (name.back() != "_tcp") subject->tag = name.back().substr(1);
  } else {
    subject->service = name.back();
    subject->tag = absl::StrJoin(name.begin(), name.end() - 1, ".");
  }
  const bool is_name = !subject->service.empty() && subject->service.find_first_of("/%") == std::string::npos;
  return is_name ? Subject::Kind::kService : Subject::Kind::kNothing;
}

Subject::Kind ReadBelowConsul(Labels name, const std::string& datacenter, Subject* subject) {
  ConsumeSuffix({datacenter}, &name);
  if (ConsumeSuffix({"addr"}, &name)) return ReadAddress(name, subject);
  if (ConsumeSuffix({"node"}, &name)) {
    subject->node = absl::StrJoin(name, ".");
    return name.empty() ? Subject::Kind::kBranch : Subject::Kind::kNode;
  }
  // The form of RFC 2782 may leave "service" out.
  const bool is_service = name.empty() || name.back().starts_with('_') || ConsumeSuffix({"service"}, &name);
  if (is_service) return ReadService(name, subject);
  const bool is_remote = name.size() > 2 && (name.end()[-2] == "service" || name.end()[-2] == "node");
  return is_remote ? Subject::Kind::kOtherDatacenter : Subject::Kind::kNothing;
}

// Returns the bytes of the address, or an empty string.
std::string ReadReverse(Labels name) {
  if (char bytes[4]; ConsumeSuffix({"in-addr", "arpa"}, &name))
    return {bytes,
            inet_pton(AF_INET, absl::StrJoin(name.rbegin(), name.rend(), ".").c_str(), bytes) == 1 ? sizeof bytes : 0};
  if (!ConsumeSuffix({"ip6", "arpa"}, &name) || name.size() != 32) return "";
  const std::string hex = absl::StrJoin(name.rbegin(), name.rend(), "");
  return hex.size() == 32 && std::ranges::all_of(hex, absl::ascii_isxdigit) ? absl::HexStringToBytes(hex) : "";
}

}  // namespace

Labels HostLabels(std::string_view text) {
  if (text.ends_with('.')) text.remove_suffix(1);
  if (text.size() > kHostNameBytesMax) return {};
  Labels labels = absl::StrSplit(absl::AsciiStrToLower(ToAbsl(text)), '.');
  if (!std::ranges::all_of(labels, IsHostLabel)) labels.clear();
  return labels;
}

Subject SubjectOf(Labels name, const Zones& zones) {
  Subject subject;
  if (ConsumeSuffix({"consul"}, &name)) {
    subject = {.zone = {"consul"}, .address_zone = {"addr", zones.datacenter, "consul"}};
    subject.kind = name.empty() ? Subject::Kind::kApex : ReadBelowConsul(std::move(name), zones.datacenter, &subject);
  } else if (ConsumeSuffix(zones.own, &name)) {
    subject = {.kind = Subject::Kind::kApex, .zone = zones.own, .address_zone = {"addr"}};
    subject.address_zone.insert(subject.address_zone.end(), zones.own.begin(), zones.own.end());
    if (name.empty()) return subject;
    subject.kind = ConsumeSuffix({"addr"}, &name) ? ReadAddress(name, &subject) : ReadService(name, &subject);
  } else if (subject.address = ReadReverse(name); !subject.address.empty()) {
    subject.kind = Subject::Kind::kReverse;
  }
  return subject;
}

}  // namespace keel::server::dns
