#include "server/layers/discovery/dns/names.h"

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
  return IsHostLabel(subject->service) ? Subject::Kind::kService : Subject::Kind::kNothing;
}

Subject::Kind ReadBelowConsul(Labels name, const std::string& datacenter, Subject* subject) {
  ConsumeSuffix({datacenter}, &name);
  if (ConsumeSuffix({"addr"}, &name)) return ReadAddress(name, subject);
  // The form of RFC 2782 may leave "service" out.
  const bool is_service = name.empty() || name.back().starts_with('_') || ConsumeSuffix({"service"}, &name);
  return is_service ? ReadService(name, subject) : Subject::Kind::kNothing;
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
  }
  return subject;
}

}  // namespace keel::server::dns
