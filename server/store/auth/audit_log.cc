#include "server/store/auth/audit_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/errors.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/string_view.h"
#include "base/utf8.h"
#include "storage/disk.h"

namespace keel::server {
namespace {

// Limits the bytes of names and keys logged for a refused request, because anybody can send such requests.
constexpr size_t kDeniedBytesMax = 4096;
// A longer key, name or error is cut off.
constexpr size_t kTextBytesMax = 1024;
constexpr size_t kFieldOverheadBytes = 64;
// Entries are batched for this long, so that the job is not woken for each request.
constexpr absl::Duration kWriteInterval = absl::Milliseconds(20);

std::string TimeText(absl::Time time) { return absl::FormatTime("%Y-%m-%dT%H:%M:%E6SZ", time, absl::UTCTimeZone()); }

void SetBytes(const std::string& name, std::string_view bytes, nlohmann::ordered_json* object) {
  if (bytes.empty()) return;
  if (IsUtf8(bytes)) {
    (*object)[name] = bytes;
  } else {
    (*object)[name + "_base64"] = absl::Base64Escape(ToAbsl(bytes));
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<AuditLog>> AuditLog::Open(const Options& options) {
  std::unique_ptr<AuditLog> log(new AuditLog(options));
  KEEL_RETURN_IF_ERROR(log->Reopen());
  log->job_.Start();
  return log;
}

void AuditLog::Close() {
  job_.Stop();
  if (absl::MutexLock lock(&mu_); std::exchange(is_closed_, true)) return;
  Step();
  if (fd_ >= 0) close(std::exchange(fd_, -1));
}

// Recognizes a denial by its text, because the lock and election services change the code, and an error forwarded from
// the leader has lost its type.
bool AuditLog::IsDenial(const absl::Status& status) const {
  if (status.ok()) return false;
  const absl::Status worded = options_.word_error(status);
  const auto denials = {errors::kPermissionDenied(), errors::kInvalidToken(), errors::kUserNameEmpty(),
                        errors::kAuthRevisionOld(), errors::kLoginFailed()};
  return std::ranges::any_of(denials,
                             [&](const auto& each) { return options_.word_error(each).message() == worded.message(); });
}

bool AuditLog::Wants(const Needs& needs, const absl::Status& status) const {
  if (needs.kind != Needs::Kind::kRead) return true;
  return needs.who != Needs::Who::kAnybody &&
         (options_.reads || IsDenial(status) || (!status.ok() && status == errors::kUserNotFound()));
}

void AuditLog::Record(Decision decision, const Needs& needs) {
  decision.status = options_.word_error(decision.status);
  // A user's request that has timed out may have been carried out, so its line names every key.
  const bool may_have_happened = absl::IsUnavailable(decision.status) || absl::IsDeadlineExceeded(decision.status);
  const bool refused = !decision.status.ok() && (!may_have_happened || decision.caller.user().empty());
  const size_t bytes_max = refused ? kDeniedBytesMax : SIZE_MAX;
  Entry entry{.time = absl::Now(), .decision = std::move(decision)};
  const auto fits = [&](size_t bytes) {
    entry.truncated = entry.truncated || entry.bytes + bytes + kFieldOverheadBytes > bytes_max;
    if (!entry.truncated) entry.bytes += bytes + kFieldOverheadBytes;
    return !entry.truncated;
  };
  bool has_cut_text = false;
  const auto cut = [&](std::string_view text) {
    has_cut_text = has_cut_text || text.size() > kTextBytesMax;
    return text.substr(0, kTextBytesMax);
  };
  const auto keep = [&](std::string_view text) { return text.empty() ? "" : entry.needs.Keep(std::string(cut(text))); };
  if (fits(cut(needs.user).size())) entry.needs.user = keep(needs.user);
  if (fits(cut(needs.role).size())) entry.needs.role = keep(needs.role);
  for (const Needs::Keys& keys : needs.keys) {
    if (!fits(cut(keys.key).size() + cut(keys.range_end).size())) break;
    entry.needs.keys.push_back({keys.access, keep(keys.key), keep(keys.range_end)});
  }
  absl::Status& status = entry.decision.status;
  if (status.message().size() > kTextBytesMax)
    status = absl::Status(status.code(), ToAbsl(cut(ToStd(status.message()))));
  for (const Needs::Lease& lease : needs.leases) {
    if (fits(sizeof lease)) entry.needs.leases.push_back(lease);
  }
  entry.truncated = entry.truncated || has_cut_text;
  const size_t bytes = entry.bytes +=
      sizeof entry + entry.decision.caller.user().size() + entry.decision.identity.size();
  if (queued_bytes_.fetch_add(bytes) + bytes <= options_.queue_bytes_max) {
    absl::MutexLock lock(&mu_);
    if (std::exchange(is_idle_, false)) job_.Wake();
    if (!is_closed_) return queue_.push_back(std::move(entry));
  }
  queued_bytes_ -= bytes;
  ++dropped_;
}

std::string AuditLog::LineOf(const Entry& entry) const {
  const Decision& decision = entry.decision;
  nlohmann::ordered_json line = {{"time", TimeText(entry.time)}};
  SetBytes("user", decision.caller.user(), &line);
  SetBytes("identity", decision.identity, &line);
  line["proof"] = absl::AsciiStrToLower(auth::Identity::Proof_Name(decision.caller.proof()));
  line["address"] = decision.address;
  line["rpc"] = absl::StrCat(decision.service, "/", decision.method);
  SetBytes("target_user", entry.needs.user, &line);
  SetBytes("target_role", entry.needs.role, &line);
  for (const Needs::Keys& keys : entry.needs.keys) {
    nlohmann::ordered_json each = {{"access", keys.access == Access::kRead ? "read" : "write"}};
    SetBytes("key", keys.key, &each);
    SetBytes("range_end", keys.range_end, &each);
    line["keys"].push_back(std::move(each));
  }
  for (const Needs::Lease& lease : entry.needs.leases) {
    line["leases"].push_back(absl::StrCat(absl::Hex(lease.id, absl::kZeroPad16)));
  }
  if (entry.truncated) line["truncated"] = true;
  if (decision.revision != 0) line["revision"] = decision.revision;
  line["outcome"] = decision.status.ok() ? "ok" : IsDenial(decision.status) ? "denied" : "error";
  SetBytes("error", ToStd(decision.status.message()), &line);
  return line.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace) + "\n";
}

absl::Status AuditLog::Reopen() {
  struct stat named{};
  struct stat held{};
  if (fd_ >= 0 && stat(options_.path.c_str(), &named) == 0 && fstat(fd_, &held) == 0 && named.st_ino == held.st_ino &&
      named.st_dev == held.st_dev) {
    return absl::OkStatus();
  }
  // Non-blocking: a pipe that nobody reads must not keep the member from starting or stopping.
  const int fd = open(options_.path.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NONBLOCK, 0600);
  if (fd < 0) return storage::ErrnoStatus(errno, "open --audit-log " + options_.path);
  if (fd_ >= 0) close(fd_);
  fd_ = fd;
  torn_ = false;
  return absl::OkStatus();
}

absl::Status AuditLog::Append(std::string_view* lines) {
  if (torn_ && write(fd_, "\n", 1) == 1) torn_ = false;
  while (!lines->empty()) {
    const ssize_t written = write(fd_, lines->data(), lines->size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) return storage::ErrnoStatus(errno, "write " + options_.path);
    torn_ = (*lines)[static_cast<size_t>(written) - 1] != '\n';
    lines->remove_prefix(static_cast<size_t>(written));
  }
  return absl::OkStatus();
}

void AuditLog::Write(const std::vector<Entry>& entries) {
  absl::Status status = Reopen();  // If reopening after a log rotation fails, the old file is used.
  std::string text;
  for (const Entry& entry : entries) {
    text += LineOf(entry);
    queued_bytes_ -= entry.bytes;
  }
  std::string_view rest = text;
  status.Update(Append(&rest));
  const uint64_t dropped = dropped_ += static_cast<uint64_t>(std::count(rest.begin(), rest.end(), '\n'));
  if (dropped == dropped_noted_) return;
  if (Clock::Real().Now() - warned_at_ > absl::Seconds(10)) {
    warned_at_ = Clock::Real().Now();
    KEEL_LOG_WARN("audit records were dropped",
                  {{"total", dropped}, {"reason", status.ok() ? "the queue was full" : std::string(status.message())}});
  }
  text = absl::StrCat(R"({"time":")", TimeText(absl::Now()), R"(","dropped":)", dropped - dropped_noted_, "}\n");
  rest = text;
  if (Append(&rest).ok()) dropped_noted_ = dropped;
}

absl::Duration AuditLog::Step() {
  absl::ReleasableMutexLock lock(&mu_);
  const std::vector<Entry> entries = std::exchange(queue_, {});
  is_idle_ = entries.empty();
  lock.Release();
  Write(entries);
  return entries.empty() ? absl::Seconds(1) : kWriteInterval;
}

}  // namespace keel::server
