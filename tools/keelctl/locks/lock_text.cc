#include "tools/keelctl/locks/lock_text.h"

#include "absl/strings/str_cat.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {

std::string LockEntryText(const LockEntry& entry) {
  const std::string lease = entry.kv.lease == 0 ? " (no lease, so it stays until it is deleted)"
                                                : absl::StrCat(" (lease ", absl::Hex(entry.kv.lease), ")");
  if (!entry.who) return absl::StrCat("the key ", GoQuote(entry.kv.key), lease);
  const LockHolder& who = *entry.who;
  // Any client can write a record, so the escapes keep it from adding lines.
  const std::string quoted = GoQuote(absl::StrCat(who.user, "@", who.host, ", ", who.program, "[", who.pid, "]"));
  return absl::StrCat(quoted.substr(1, quoted.size() - 2), who.note.empty() ? "" : ": " + GoQuote(who.note), lease);
}

std::string LockQueueText(const std::string& name, const std::vector<LockEntry>& queue) {
  if (queue.empty()) return absl::StrCat("nobody holds ", name, "\n");
  std::string text;
  for (const LockEntry& entry : queue) {
    absl::StrAppend(&text, entry.holds ? "holds  " : "waits  ", LockEntryText(entry),
                    entry.holds ? absl::StrCat(", token ", entry.kv.create_revision) : "", "\n");
  }
  return text;
}

std::string LockQueueJson(const std::string& name, const std::vector<LockEntry>& queue) {
  using nlohmann::ordered_json;
  ordered_json lock = {{"name", name}, {"holders", ordered_json::array()}, {"waiters", ordered_json::array()}};
  for (const LockEntry& entry : queue) {
    ordered_json row = {{"key", entry.kv.key}, {"lease", absl::StrCat(absl::Hex(entry.kv.lease))}};
    if (entry.holds) row["token"] = entry.kv.create_revision;
    if (entry.who) {
      const LockHolder& who = *entry.who;
      row["host"] = who.host;
      row["pid"] = who.pid;
      row["program"] = who.program;
      row["user"] = who.user;
      row["note"] = who.note;
    }
    lock[entry.holds ? "holders" : "waiters"].push_back(std::move(row));
  }
  return JsonLine(lock);
}

}  // namespace keel::ctl
