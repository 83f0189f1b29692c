#include "tools/keelctl/config/config_text.h"

#include <pwd.h>
#include <unistd.h>

#include <climits>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "tools/keelctl/line_diff.h"

namespace keel::ctl {
namespace {

// Keeps a stored text from passing for further lines of the output.
std::string OnOneLine(const std::string& text) { return absl::StrReplaceAll(Printable(text), {{"\n", " "}}); }

}  // namespace

void PrintConfigChanges(TerminalFilter& out, const std::string& prefix, const release::Files& files,
                        const release::Changes& changes, const std::string& other_prefix) {
  const auto is_text = [](const std::string& value) {
    return IsUtf8(value) && value.find_first_of(std::string("\0\x1b", 2)) == std::string::npos;
  };
  for (const auto& [name, value] : changes) {
    const auto known = files.find(name);
    const std::string before = known == files.end() ? "" : known->second;
    const std::string after = value.value_or("");
    const DiffNames names = {
        .before = known == files.end() ? "/dev/null" : prefix + name,
        .after = value.has_value() ? (other_prefix.empty() ? prefix : other_prefix) + name : "/dev/null"};
    const bool is_hidden = absl::StrContains("/" + name, "/.") && name != records::kModesFile;
    const std::string lines = !is_hidden && is_text(before) && is_text(after)
                                  ? UnifiedDiff(before, after, names, isatty(STDOUT_FILENO) == 1)
                                  : "";
    out.raw() << lines;
    if (!lines.empty()) continue;
    out << "--- " << names.before << "\n+++ " << names.after << "\n"
        << before.size() << " bytes before, " << after.size() << " bytes after\n";
  }
}

std::string ReleaseEntryText(const release::Entry& entry, bool is_in_force) {
  std::string text =
      OnOneLine(absl::StrCat("release ", entry.number, "  ", is_in_force ? "in force" : entry.state, "  ", entry.time,
                             "  ", entry.author.empty() ? "unknown author" : entry.author));
  if (!entry.message.empty()) absl::StrAppend(&text, "\n    ", absl::StrReplaceAll(entry.message, {{"\n", "\n    "}}));
  if (!entry.origin.empty()) absl::StrAppend(&text, "\n    (copied from ", OnOneLine(entry.origin), ")");
  if (!entry.note.empty()) absl::StrAppend(&text, "\n    (", OnOneLine(entry.note), ")");
  return text + "\n";
}

std::string StandingsText(const std::vector<release::Standing>& standings) {
  Table table({"INSTANCE", "LABELS", "RUNS", "STATE"});
  std::string details;
  for (const release::Standing& each : standings) {
    table.AddRow({OnOneLine(each.instance), OnOneLine(each.labels), OnOneLine(each.runs), each.state});
    if (!each.detail.empty())
      absl::StrAppend(&details, OnOneLine(each.instance), ": ", each.state, ": ", OnOneLine(each.detail), "\n");
  }
  return table.ToString() + details;
}

std::string DefaultInstanceName() {
  char host[HOST_NAME_MAX + 1] = {};
  return gethostname(host, sizeof host - 1) == 0 ? host : "";
}

std::string DefaultAuthor(const std::string& user) {
  if (!user.empty()) return user;
  const passwd* const account = getpwuid(getuid());
  return absl::StrCat(account != nullptr ? account->pw_name : absl::StrCat(getuid()), "@", DefaultInstanceName());
}

}  // namespace keel::ctl
