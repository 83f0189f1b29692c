// Input: a configuration file of keeld.

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/check.h"
#include "base/string_view.h"
#include "server/member/config.h"
#include "tests/proof/fuzz/target.h"
#include "tools/keeld/config_file.h"
#include "tools/keeld/flag_table.h"
#include "tools/keeld/setting_text.h"

namespace keel::fuzz {
namespace yaml_target {

using Settings = decltype(keeld::ConfigFile::settings);

bool IsPrintableLines(std::string_view text) {
  return std::all_of(text.begin(), text.end(), [](char c) { return c == '\n' || (c >= 0x20 && c <= 0x7e); });
}

void CheckSettings(std::string_view text, const Settings& expected) {
  const absl::StatusOr<keeld::ConfigFile> file = keeld::ParseConfigFile(text);
  KEEL_CHECK_OK(file);
  KEEL_CHECK(file->settings == expected) << text;
}

// Checks that `text` gives the same settings with a byte order mark and CRLF, and as UTF-16.
void CheckOtherEncodings(std::string_view text, const Settings& settings) {
  CheckSettings("\xef\xbb\xbf" + absl::StrReplaceAll(ToAbsl(text), {{"\n", "\r\n"}}), settings);
  std::string utf16 = "\xff\xfe";
  for (const char c : text) utf16.append({c, '\0'});
  CheckSettings(utf16, settings);
}

std::string Line(const std::string& name, absl::string_view value) {
  // A number that is too large for a duration can only have been written without its "ns".
  const bool is_duration = keeld::FindFlag(name)->kind == keeld::FlagKind::kDuration;
  if (is_duration && !keeld::ReadDuration(std::string(value)).has_value()) value.remove_suffix(2);
  return absl::StrCat(name, ": \"", absl::StrReplaceAll(value, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}}),
                      "\"\n");
}

bool Run(std::string_view input) {
  const absl::StatusOr<keeld::ConfigFile> file = keeld::ParseConfigFile(input);
  if (!file.ok()) {
    KEEL_CHECK(absl::IsInvalidArgument(file.status()) && !file.status().message().empty()) << file.status();
    return false;
  }
  if (IsPrintableLines(input)) CheckOtherEncodings(input, file->settings);

  server::Config config;
  bool has_refused_value = false;
  std::string written;
  for (const auto& [name, value] : file->settings) {
    const keeld::Flag* const flag = keeld::FindFlag(name);
    KEEL_CHECK(flag != nullptr && !keeld::Unwrap(value).empty()) << name;
    written += Line(name, value);
    if (flag->set != nullptr && !flag->set(keeld::Unwrap(value), &config).ok()) has_refused_value = true;
  }
  if (IsPrintableLines(written)) CheckSettings(written, file->settings);
  // Validate() fills in defaults, and the result must pass a second Validate().
  if (!has_refused_value && config.Validate().ok()) KEEL_CHECK_OK(config.Validate());
  return true;
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds = {
      "name: n1\nlisten-peer-urls: &peer [http://127.0.0.1:2380, 'http://[::1]:2380']\n"
      "initial-advertise-peer-urls: *peer\ninitial-cluster: >-\n  n1=http://127.0.0.1:2380,\n  n2=http://b:2380\n"
      "quota-backend-bytes: 4.294967296e+09  # A comment.\nheartbeat-interval: 0x64\nelection-timeout: 1_000\n"
      "auto-compaction-mode: periodic\nauto-compaction-retention: 1h30m\n",
      "---\nclient-transport-security:\n  cert-file: a.crt\n  key-file: \"a\\u002ekey\"\n  allowed-hostname:\n    - a\n"
      "peer-transport-security: {auto-tls: yes, allowed-cn: [a, b]}\nsocket-options:\n  reuse-port: !!bool true\n"
      "discovery-config:\n  client:\n    auth:\n      username: u\n? unknown\n: |\n  text\n",
      R"({"Name": "n1", "log-outputs": ["stderr"], "grpc-keepalive-interval": 7200000000000, "wal-dir": null})",
  };
  // Add seeds that cover all flags, with eight flags in each.
  size_t count = 0;
  for (const keeld::Flag& flag : keeld::FlagTable()) {
    if (count++ % 8 == 0) seeds.emplace_back();
    const bool has_default = flag.kind != keeld::FlagKind::kDuration && !flag.default_text.empty();
    absl::StrAppend(&seeds.back(), ToAbsl(flag.name), ": '", has_default ? ToAbsl(flag.default_text) : "60000000000",
                    "'\n");
  }
  return seeds;
}

}  // namespace yaml_target

Target YamlTarget() { return {"yaml", &yaml_target::Seeds, &yaml_target::Run}; }

}  // namespace keel::fuzz
