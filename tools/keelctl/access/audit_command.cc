// audit: filters the files that keeld --audit-log writes.

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/duration.h"
#include "keel/auth.h"
#include "storage/state/key_interval.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

using AuditRecord = nlohmann::ordered_json;

struct AuditFilter {
  std::vector<std::string> files;
  std::string user;
  std::string rpc;
  std::string outcome;
  std::string key;
  bool prefix = false;
  std::string since_text;
  std::string until_text;
  absl::Time since = absl::InfinitePast();
  absl::Time until = absl::InfiniteFuture();
};

// Returns an empty string if the record has no such field.
std::string AuditField(const AuditRecord& record, const std::string& name) {
  if (const auto plain = record.find(name); plain != record.end() && plain->is_primitive()) {
    return plain->is_string() ? plain->get<std::string>() : plain->dump();
  }
  std::string bytes;
  if (const auto coded = record.find(name + "_base64"); coded != record.end() && coded->is_string()) {
    absl::Base64Unescape(coded->get<std::string>(), &bytes);
  }
  return bytes;
}

std::vector<Permission> AuditKeys(const AuditRecord& record) {
  std::vector<Permission> all;
  if (!record.contains("keys")) return all;
  for (const AuditRecord& each : record["keys"]) {
    all.push_back({AuditField(each, "access") == "read" ? Permission::Type::kRead : Permission::Type::kWrite,
                   AuditField(each, "key"), AuditField(each, "range_end")});
  }
  return all;
}

std::string AuditMethod(const AuditRecord& record) {
  std::string rpc = AuditField(record, "rpc");
  if (rpc.ends_with('/')) rpc.pop_back();  // A route that takes a name after it.
  return rpc.substr(rpc.rfind('/') + 1);
}

// Parses a time, or a duration such as "1h", which means an hour ago. Empty text leaves `time` unchanged.
bool ReadAuditTime(const std::string& text, absl::Time* time) {
  if (absl::Duration ago; ReadDurationText(text, &ago)) {
    *time = absl::Now() - ago;
    return true;
  }
  return text.empty() || absl::ParseTime(absl::RFC3339_full, text, time, nullptr) ||
         absl::ParseTime("%Y-%m-%d", text, time, nullptr);
}

bool PassesFilter(const AuditFilter& filter, const AuditRecord& record) {
  // A notice about dropped records passes every filter, because any of those records might have matched.
  if (record.contains("dropped")) return true;
  const bool has_identity = absl::StrContains(" " + AuditField(record, "identity") + " ", " " + filter.user + " ");
  if (!filter.user.empty() && AuditField(record, "user") != filter.user && !has_identity) return false;
  if (!filter.outcome.empty() && AuditField(record, "outcome") != filter.outcome) return false;
  if (!filter.rpc.empty() && !absl::EqualsIgnoreCase(AuditMethod(record), filter.rpc) &&
      AuditField(record, "rpc") != filter.rpc)
    return false;
  if (filter.key.empty()) return true;
  const Permission wanted = filter.prefix ? Permission::OnPrefix(filter.key) : Permission{.key = filter.key};
  const std::vector<Permission> keys = AuditKeys(record);
  return std::any_of(keys.begin(), keys.end(), [&](const Permission& each) {
    return storage::IntervalOf(each.key, each.range_end).Overlaps(storage::IntervalOf(wanted.key, wanted.range_end));
  });
}

// Quotes a user name or key unless it is printable ASCII without spaces or quotes. Empty text becomes "-".
std::string AuditWord(const std::string& text) {
  if (text.empty()) return "-";
  const bool plain = std::all_of(text.begin(), text.end(), [](char c) { return absl::ascii_isgraph(c) && c != '"'; });
  return plain ? text : GoQuote(text);
}

std::string AuditText(const AuditRecord& record) {
  const auto word = [&](const char* name) { return AuditWord(AuditField(record, name)); };
  if (record.contains("dropped")) return absl::StrCat(word("time"), " ", word("dropped"), " records were dropped");
  std::string text = absl::StrCat(word("time"), " ", word("outcome"), " ", word("user"), " ", word("address"), " ",
                                  AuditWord(AuditMethod(record)));
  for (const Permission& keys : AuditKeys(record)) {
    absl::StrAppend(&text, keys.type == Permission::Type::kRead ? " read=" : " write=", AuditWord(keys.key));
    if (!keys.range_end.empty()) absl::StrAppend(&text, " end=", AuditWord(keys.range_end));
  }
  for (const char* name : {"identity", "target_user", "target_role", "truncated", "revision", "error"}) {
    if (!AuditField(record, name).empty()) absl::StrAppend(&text, " ", name, "=", word(name));
  }
  return text;
}

// Prints the records that pass the filter. An error names the first line that is not a record.
Outcome FilterAudit(Context& context, const AuditFilter& filter, const std::string& name, std::istream& in) {
  Outcome outcome;
  std::string line;
  for (int64_t number = 1; std::getline(in, line); ++number) {
    if (absl::StripAsciiWhitespace(line).empty()) continue;
    const AuditRecord record = AuditRecord::parse(line, nullptr, /*allow_exceptions=*/false);
    absl::Time time;
    if (!absl::ParseTime(absl::RFC3339_full, AuditField(record, "time"), &time, nullptr)) {
      if (outcome.code != kExitOk) continue;
      outcome = {kExitInvalidInput,
                 absl::StrCat(name, ": line ", number, " is no audit record; such lines were skipped")};
    } else if (time >= filter.since && time < filter.until && PassesFilter(filter, record)) {
      context.out << (context.flags.format == Format::kJson ? line : AuditText(record)) << "\n";
    }
  }
  return in.eof() ? outcome : Outcome{kExitIo, absl::StrCat("cannot read ", name, ": ", std::strerror(errno))};
}

Outcome RunAudit(Context& context, AuditFilter filter) {
  for (const auto& [text, time] :
       {std::pair(filter.since_text, &filter.since), std::pair(filter.until_text, &filter.until)}) {
    if (ReadAuditTime(text, time)) continue;
    return Outcome::BadArguments(absl::StrCat("'", text, "' is no time; write 2h, 2026-12-24 or 2026-12-24T18:00:00Z"));
  }
  if (!filter.outcome.empty() && filter.outcome != "ok" && filter.outcome != "denied" && filter.outcome != "error") {
    return Outcome::BadArguments(absl::StrCat("unknown outcome '", filter.outcome, "'; use ok, denied or error"));
  }
  if (filter.prefix && filter.key.empty()) return Outcome::BadArguments("--prefix needs --touches KEY");
  if (filter.files.empty()) return Outcome::BadArguments("name an audit log, or - for standard input");
  Outcome outcome;
  for (const std::string& name : filter.files) {
    std::ifstream file;
    if (name != "-") file.open(name);
    const Outcome read = FilterAudit(context, filter, name, name == "-" ? context.in : file);
    if (outcome.code == kExitOk) outcome = read;
  }
  return outcome;
}

}  // namespace

void AddAuditCommand(CLI::App& app, Context& context, Outcome& outcome) {
  const auto filter = std::make_shared<AuditFilter>();
  CLI::App* const command =
      AddCommand(app, "audit", "filter the audit logs of members", Formats::kTextOrJson, context, outcome,
                 [&context, &app, filter] {
                   // Refuses --user, which looks like a filter but is the global login flag.
                   if (app.count("--user") > 0)
                     return Outcome::BadArguments("audit does not log in; filter by user with --by NAME");
                   return RunAudit(context, *filter);
                 });
  command->add_option("file", filter->files, "files of keeld --audit-log; -: standard input");
  command->add_option("--by", filter->user, "only calls of this user, or of a ZooKeeper login such as sasl:app");
  command->add_option("--rpc", filter->rpc, "only this method: Put, Txn, UserAdd, ...");
  command->add_option("--outcome", filter->outcome, "only ok, denied or error");
  command->add_option("--touches", filter->key, "only calls that name this key, or a range with it");
  command->add_flag("--prefix", filter->prefix, "--touches is a prefix");
  command->add_option("--since", filter->since_text, "from this time on: 2h, 2026-12-24 (UTC) or 2026-12-24T18:00:00Z");
  command->add_option("--until", filter->until_text, "before this time");
}

}  // namespace keel::ctl
