#include "tools/keeld/config_file.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "document/yaml.h"
#include "tools/keeld/flag_table.h"
#include "tools/keeld/ignored_settings.h"
#include "tools/keeld/setting_text.h"

namespace keel::keeld {
namespace {

using document::ErrorAtLine;
using document::YamlNode;

// Keys of the TLS blocks that are not spelled like the flag they stand for.
struct Renamed {
  std::string_view key;
  std::string_view client_flag;
  std::string_view peer_flag;
};
constexpr Renamed kRenamed[] = {
    {"allowed-cn", "client-cert-allowed-cn", "peer-cert-allowed-cn"},
    {"crl-file", "client-crl-file", "peer-crl-file"},
    {"allowed-hostname", "client-cert-allowed-hostname", "peer-cert-allowed-hostname"},
};

constexpr std::string_view kBlocks[] = {"client-transport-security",
                                        "peer-transport-security",
                                        "socket-options",
                                        "discovery-config",
                                        "discovery-config.client",
                                        "discovery-config.client.auth",
                                        "discovery-config.client.secure"};

// The flag that `key` inside `block` stands for; empty: none.
std::string FlagName(const std::string& block, const std::string& key) {
  if (block.empty()) return key;
  const bool peer = block == "peer-transport-security";
  if (peer || block == "client-transport-security") {
    for (const Renamed& renamed : kRenamed) {
      if (key == renamed.key) return std::string(peer ? renamed.peer_flag : renamed.client_flag);
    }
    return peer ? "peer-" + key : key;
  }
  if (block == "socket-options") return "socket-" + key;
  return "discovery-" + (key == "username" ? "user" : key);
}

absl::StatusOr<std::string> Text(const std::string& key, const YamlNode& node) {
  if (node.kind == YamlNode::Kind::kSequence) {
    std::vector<std::string> items;
    for (const YamlNode::Ptr& item : node.items) {
      if (!item->is_scalar()) return absl::InvalidArgumentError(absl::StrCat(key, ": is not a list of words"));
      items.push_back(item->text);
    }
    return absl::StrJoin(items, ",");
  }
  if (!node.is_scalar()) return absl::InvalidArgumentError(absl::StrCat(key, ": is not a single value"));
  return node.text;
}

// These settings say when data or a member is removed. A bare number below the bound was meant in a larger unit.
constexpr std::pair<std::string_view, absl::Duration> kBareDurationMin[] = {
    {"archive-retention", absl::Minutes(1)},
    {"remove-dead-after", absl::Milliseconds(100)},
    {"stabilization-time", absl::Milliseconds(1)},
};

// A duration in a file has a unit, or is a whole number of nanoseconds, as in etcd.
absl::StatusOr<std::string> DurationText(const Flag& flag, const std::string& key, const std::string& text) {
  const absl::StatusOr<WholeNumber> number = ReadWholeNumber(text);
  if (!number.ok()) {
    if (ReadDuration(text).has_value()) return text;
    return absl::InvalidArgumentError(
        absl::StrCat(key, ": '", text, "' is no duration; write it like 300ms, 5s or 168h"));
  }
  const uint64_t count = number->magnitude;
  for (const auto& [name, least] : kBareDurationMin) {
    if (flag.name != name || count == 0 || count >= static_cast<uint64_t>(absl::ToInt64Nanoseconds(least))) continue;
    return absl::InvalidArgumentError(absl::StrCat(key, ": '", text, "' would mean nanoseconds; add the unit, as in ",
                                                   count, "s or ", count, "h"));
  }
  return absl::StrCat(number->negative ? "-" : "", count, "ns");
}

// An unknown key is only a warning, as in etcd, unless it is a slip in a setting that keeps callers out.
absl::Status RefuseMistypedRestriction(const YamlNode& key) {
  const std::string meant = RestrictionNear(key.text);
  if (meant.empty()) return absl::OkStatus();
  return ErrorAtLine(key.line, absl::StrCat("'", key.text, "' is no setting in this place, but resembles '", meant,
                                            "', which restricts access; correct, move or remove it"));
}

absl::Status RefuseMistypedDrill(const YamlNode& key) {
  if (!IsMeantAsDrill(key.text)) return absl::OkStatus();
  return ErrorAtLine(key.line,
                     absl::StrCat("'", key.text, "' is no setting in this place; write 'drill' at the top level"));
}

// The entries of a file that are no settings, and the values that are. An unknown block may only hold an anchor.
struct Leftovers {
  struct Entry {
    std::string path;
    const YamlNode* key;
    const YamlNode* value;
  };
  std::vector<Entry> unknown;
  std::set<const YamlNode*> seen;
};

// A setting may stand in a block that the operator has made up, so the keys within count as unknown ones too.
absl::Status NoteUnknown(const Leftovers::Entry& entry, std::set<const YamlNode*>* seen, ConfigFile* file) {
  if (entry.key != nullptr) {
    KEEL_RETURN_IF_ERROR(RefuseMistypedRestriction(*entry.key));
    KEEL_RETURN_IF_ERROR(RefuseMistypedDrill(*entry.key));
    file->unknown_keys.push_back(entry.path);
  }
  if (!seen->insert(entry.value).second) return absl::OkStatus();
  for (const YamlNode::Ptr& item : entry.value->items)
    KEEL_RETURN_IF_ERROR(NoteUnknown({entry.path, nullptr, item.get()}, seen, file));
  for (const auto& [key, value] : entry.value->entries) {
    if (value->is_null() || seen->contains(value.get())) continue;
    KEEL_RETURN_IF_ERROR(NoteUnknown({absl::StrCat(entry.path, ".", key->text), key.get(), value.get()}, seen, file));
  }
  return absl::OkStatus();
}

absl::Status ReadMap(const std::string& block, const YamlNode& map, Leftovers* leftovers, ConfigFile* file) {
  if (map.is_null()) return absl::OkStatus();
  if (map.kind != YamlNode::Kind::kMapping) {
    return absl::InvalidArgumentError(absl::StrCat(block.empty() ? "the file" : block, " is not a map of settings"));
  }
  for (const auto& pair : map.entries) {
    const std::string& written = pair.first->text;
    if (!pair.first->is_scalar() || written.find_first_of(":=") != std::string::npos) {
      return ErrorAtLine(pair.first->line, "write a setting as its name, a colon, a space and its value");
    }
    if (pair.second->is_null()) {
      if (written.find(' ') == std::string::npos) continue;
      return ErrorAtLine(pair.first->line, "the colon after the setting's name is missing");
    }
    const std::string key = absl::AsciiStrToLower(written);
    const std::string path = block.empty() ? key : absl::StrCat(block, ".", key);
    if (std::find(std::begin(kBlocks), std::end(kBlocks), path) != std::end(kBlocks)) {
      KEEL_RETURN_IF_ERROR(ReadMap(path, *pair.second, leftovers, file));
      continue;
    }
    const std::string name = FlagName(block, key);
    const Flag* const flag = FindFlag(name);
    if (flag == nullptr || flag->name == "config-file") {
      leftovers->unknown.push_back(
          {block.empty() ? written : absl::StrCat(block, ".", written), pair.first.get(), pair.second.get()});
      continue;
    }
    leftovers->seen.insert(pair.second.get());
    KEEL_ASSIGN_OR_RETURN(std::string text, Text(path, *pair.second));
    if (Unwrap(text).empty()) continue;
    if (flag->kind == FlagKind::kDuration) {
      KEEL_ASSIGN_OR_RETURN(text, DurationText(*flag, path, text));
    }
    file->settings.emplace_back(name, std::move(text));
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ConfigFile> ParseConfigFile(std::string_view text) {
  ConfigFile file;
  KEEL_ASSIGN_OR_RETURN(const std::string decoded, DecodeTextFile(std::string(text)));
  KEEL_ASSIGN_OR_RETURN(std::vector<YamlNode::Ptr> documents, document::ParseYaml(decoded, &file.warning));
  std::erase_if(documents, [](const YamlNode::Ptr& each) { return each->is_null(); });
  if (documents.size() > 1) {
    return ErrorAtLine(documents[1]->line, "a second document begins, whose settings would be lost; remove the '---'");
  }
  Leftovers leftovers;
  if (!documents.empty()) KEEL_RETURN_IF_ERROR(ReadMap("", *documents[0], &leftovers, &file));
  for (const Leftovers::Entry& entry : leftovers.unknown)
    KEEL_RETURN_IF_ERROR(NoteUnknown(entry, &leftovers.seen, &file));
  return file;
}

absl::StatusOr<ConfigFile> ReadConfigFile(const std::string& path) {
  const absl::StatusOr<std::string> text = ReadSmallFile(path, /*bytes_max=*/16u << 20);
  if (!text.ok()) return absl::NotFoundError("cannot be read: " + WhyUnreadable(text.status()));
  return ParseConfigFile(*text);
}

ConfigFile SalvageConfigFile(const std::string& path) {
  if (absl::StatusOr<ConfigFile> whole = ReadConfigFile(path); whole.ok()) return *std::move(whole);
  const std::string text = DecodeTextFile(ReadSmallFile(path).value_or("")).value_or("");
  ConfigFile file;
  for (const absl::string_view line : absl::StrSplit(text, absl::ByAnyChar("\r\n,{}"), absl::SkipWhitespace())) {
    const ConfigFile part = ParseConfigFile(ToStd(absl::StripAsciiWhitespace(line))).value_or(ConfigFile());
    file.settings.insert(file.settings.end(), part.settings.begin(), part.settings.end());
  }
  return file;
}

}  // namespace keel::keeld
