#include "tools/keelctl/agent/state_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/crc32c.h"
#include "base/sha256.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "storage/disk.h"

namespace keel::ctl::agent {
namespace {

constexpr size_t kStateFileBytesMax = 64u << 20;
constexpr size_t kFormerNodesMax = 16;
constexpr size_t kFixedFields = 5;

std::string HeadOf(const std::string& lines) {
  Sha256 hash;
  hash.Update(lines);
  return absl::StrCat("keel-agent 1 ", absl::BytesToHexString(hash.Finish()), "\n");
}

std::string CheckedLine(const std::string& fields) {
  return absl::StrCat(absl::Hex(Crc32c(fields)), "\t", fields, "\n");
}

bool ReadStoredLine(absl::string_view line, const std::string& node, StoredChanges* stored) {
  std::vector<std::string> fields;
  for (const absl::string_view field : absl::StrSplit(line, '\t')) {
    if (!absl::CUnescape(field, &fields.emplace_back())) return false;
  }
  if (fields.size() == 3 && fields[0] == "self") {
    if (fields[1] == node) stored->self = fields[2];
    stored->is_renamed = fields[1] != node && !fields[2].empty();
    if (stored->is_renamed) stored->former_nodes.insert(fields[1]);
    return true;
  }
  if (fields.size() == 2 && fields[0] == "former") {
    if (fields[1] != node && stored->former_nodes.size() < kFormerNodesMax) stored->former_nodes.insert(fields[1]);
    return true;
  }
  if (fields.size() == 2 && fields[0] == "rollback") return absl::SimpleAtoi(fields[1], &stored->rollback_revision);
  int64_t millis = 0;
  if (fields.size() < kFixedFields || !absl::SimpleAtoi(fields[1], &millis)) return false;
  server::HttpRequest request{.method = "PUT", .path = fields[2], .query = fields[3], .body = fields[4]};
  std::set<std::string> checks;
  for (size_t i = kFixedFields; i + 1 < fields.size(); i += 2) {
    if (fields[i].empty()) {
      checks.insert(fields[i + 1]);
    } else {
      request.headers.emplace_back(fields[i], fields[i + 1]);
    }
  }
  absl::StatusOr<HostChange> change = HostChange::Of(request, node, absl::FromUnixMillis(millis));
  if (!change.ok()) return false;
  change->checks = std::move(checks);
  (fields[0] == "waiting" ? stored->waiting : stored->wanted).push_back(*std::move(change));
  return true;
}

}  // namespace

StateFile::~StateFile() {
  if (is_open()) close(lock_);
}

absl::StatusOr<StoredChanges> StateFile::Open(const std::string& dir, const std::string& node) {
  StoredChanges stored;
  if (dir.empty()) return stored;
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(dir));
  lock_ = open((dir + "/LOCK").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (!is_open()) return absl::ErrnoToStatus(errno, "--data-dir: cannot write in " + dir);
  if (flock(lock_, LOCK_EX | LOCK_NB) != 0)
    return absl::FailedPreconditionError("--data-dir: another process uses " + dir + "; give each agent its own");
  node_ = node;
  path_ = dir + "/registrations";
  const absl::StatusOr<std::string> text = ReadSmallFile(path_, kStateFileBytesMax);
  if (absl::IsNotFound(text.status())) return stored;
  KEEL_RETURN_IF_ERROR(text.status());
  const std::string lines = text->substr(text->find('\n') + 1);
  bool is_sound = text->starts_with(HeadOf(lines));
  for (const absl::string_view line : absl::StrSplit(lines, '\n', absl::SkipEmpty())) {
    const std::string fields(line.substr(line.find('\t') + 1));
    const bool is_intact = is_sound || CheckedLine(fields) == absl::StrCat(line, "\n");
    if (!is_intact || !ReadStoredLine(fields, node, &stored)) is_sound = false;
  }
  // The node of another name lacks the host's last heartbeats and removals, as a catalog does after a rollback.
  if (stored.is_renamed) stored.rollback_revision = -1;
  for (const std::string& name : stored.former_nodes) former_lines_ += CheckedLine("former\t" + name);
  if (is_sound) return stored;
  // An agent that does not start would take all instances of its host out of DNS.
  const bool is_kept = storage::ReplaceFile(storage::Disk::Real(), path_ + ".damaged", *text).ok();
  stored.damage =
      absl::StrCat(path_, " is damaged, or from a newer version", is_kept ? ", and is kept as *.damaged" : "",
                   "; the agent goes on with the lines that it can read, so let the host's programs register again");
  return stored;
}

std::string StateFile::Line(const HostChange& change, bool is_waiting) {
  const server::HttpRequest& request = change.request;
  // A wanted registration has no time, because the status that it gives a TTL check is out of date after a restart.
  std::string line = absl::StrCat(is_waiting ? "waiting\t" : "wanted\t",
                                  is_waiting || change.is_heartbeat() ? absl::ToUnixMillis(change.at) : 0);
  for (const std::string* field : {&request.path, &request.query, &request.body})
    absl::StrAppend(&line, "\t", absl::CEscape(*field));
  for (const auto& [name, value] : request.headers) absl::StrAppend(&line, "\t", name, "\t", absl::CEscape(value));
  for (const std::string& check : change.checks) absl::StrAppend(&line, "\t\t", absl::CEscape(check));
  return CheckedLine(line);
}

std::string StateFile::FirstLines(const std::string& self, int64_t rollback_revision) const {
  return CheckedLine(absl::StrCat("self\t", node_, "\t", absl::CEscape(self))) +
         CheckedLine(absl::StrCat("rollback\t", rollback_revision)) + former_lines_;
}

absl::Status StateFile::Write(const std::string& lines) {
  const std::string head = HeadOf(lines);
  if (head == written_head_) return absl::OkStatus();
  absl::Status written = storage::ReplaceFile(storage::Disk::Real(), path_, head + lines);
  written_head_ = written.ok() ? head : "";
  return written;
}

}  // namespace keel::ctl::agent
