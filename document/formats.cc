#include "document/formats.h"

#include <arpa/inet.h>

#include <cstdlib>
#include <map>

#include "absl/time/civil_time.h"
#include "document/pattern.h"

namespace keel::document {
namespace {

template <const char* source>
bool Matches(const std::string& text) {
  static const Pattern pattern = Pattern::Compile(source).value();
  return pattern.Search(text).value_or(false);
}

constexpr char kDate[] = R"(^\d{4}-\d\d-\d\d$)";
constexpr char kTime[] = R"(^([01]\d|2[0-3]):[0-5]\d:([0-5]\d|60)(\.\d+)?([Zz]|[+-]([01]\d|2[0-3]):[0-5]\d)$)";
constexpr char kUuid[] = R"(^[\dA-Fa-f]{8}-([\dA-Fa-f]{4}-){3}[\dA-Fa-f]{12}$)";
constexpr char kHostname[] = R"(^(?=.{1,253}$)((?!-)[A-Za-z\d-]{1,63}(?<!-)(\.(?!$)|$))+$)";
constexpr char kEmail[] = R"(^(([\w!#$%&'*+/=?^`{|}~-]+(\.(?!@)|(?=@)))+|"([ !#-\[\]-~]|\\[ -~])*"))"
                          R"(@(((?!-)[A-Za-z\d-]+(?<!-)(\.(?!$)|$))+|\[[\w:.]+\])$)";
constexpr char kUri[] = R"(^(?!.*%(?![\dA-Fa-f]{2}))[A-Za-z][A-Za-z\d+.-]*:)"
                        R"((//([\w.~!$&'()*+,;=%:-]*@)?(\[[\w:.]+\]|[\w.~!$&'()*+,;=%-]*)(:\d*)?(?=[/?#]|$)|(?!//)))"
                        R"([\w.~!$&'()*+,;=%:@/?-]*(#[\w.~!$&'()*+,;=%:@/?-]*)?$)";

// NOLINTNEXTLINE(bugprone-unchecked-string-to-number-conversion): a pattern has matched the digits.
int NumberAt(const std::string& text, size_t offset) { return std::atoi(text.c_str() + offset); }

bool IsDate(const std::string& text) {
  if (!Matches<kDate>(text)) return false;
  const absl::CivilDay day(NumberAt(text, 0), NumberAt(text, 5), NumberAt(text, 8));
  return day.month() == NumberAt(text, 5) && day.day() == NumberAt(text, 8);
}

bool IsTime(const std::string& text) {
  if (!Matches<kTime>(text)) return false;
  if (NumberAt(text, 6) < 60) return true;
  // Accepts a leap second only at 23:59 UTC.
  const auto minutes_at = [&](size_t offset) { return NumberAt(text, offset) * 60 + NumberAt(text, offset + 3); };
  const size_t sign = text.find_first_of("+-");
  const int ahead = sign == std::string::npos ? 0 : minutes_at(sign + 1) * (text[sign] == '+' ? 1 : -1);
  return (minutes_at(0) - ahead + 1) % (24 * 60) == 0;
}

bool IsDateTime(const std::string& text) {
  return text.find_first_of("Tt") == 10 && IsDate(text.substr(0, 10)) && IsTime(text.substr(11));
}

template <int family>
bool IsAddress(const std::string& text) {
  in6_addr address{};
  return text.find('\0') == std::string::npos && inet_pton(family, text.c_str(), &address) == 1;
}

}  // namespace

FormatCheck FindFormat(const std::string& name) {
  static const std::map<std::string, FormatCheck> checks = {{"date", IsDate},
                                                            {"time", IsTime},
                                                            {"date-time", IsDateTime},
                                                            {"ipv4", IsAddress<AF_INET>},
                                                            {"ipv6", IsAddress<AF_INET6>},
                                                            {"hostname", Matches<kHostname>},
                                                            {"email", Matches<kEmail>},
                                                            {"uri", Matches<kUri>},
                                                            {"uuid", Matches<kUuid>}};
  const auto found = checks.find(name);
  return found == checks.end() ? nullptr : found->second;
}

}  // namespace keel::document
