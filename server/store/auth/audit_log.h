#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/errors.h"
#include "base/job.h"
#include "server/store/rights/needs.h"

namespace keel::server {

// Writes one JSON line for each audited request, in the background; docs/auth.md has the fields. No request waits for
// the file. A record that does not fit into the queue or onto the disk is dropped, counted, and noted in the file.
// Thread-safe.
class AuditLog {
 public:
  struct Options {
    std::string path;    // The file is reopened if it has been moved away.
    bool reads = false;  // Whether allowed reads are recorded too.
    size_t queue_bytes_max = 32u << 20;
    ErrorWording word_error = KeepWords;
  };
  struct Decision {
    auth::Identity caller;
    std::string address;
    const char* service = "";
    const char* method = "";
    int64_t revision = 0;
    absl::Status status;
    // This field names the client's own logins, such as "sasl:kafka", on a port whose clients share one user.
    std::string identity = {};
  };

  // An error names the file and the cause.
  static absl::StatusOr<std::unique_ptr<AuditLog>> Open(const Options& options);
  ~AuditLog() { Close(); }

  // Writes the queued records and drops later ones. Idempotent. Only one thread may call it.
  void Close();

  bool Wants(const Needs& needs, const absl::Status& status) const;
  void Record(Decision decision, const Needs& needs);
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  struct Entry {
    absl::Time time;
    Decision decision;
    Needs needs;  // This copy owns its strings.
    bool truncated = false;
    size_t bytes = 0;
  };

  explicit AuditLog(Options options) : options_(std::move(options)) {}
  bool IsDenial(const absl::Status& status) const;
  std::string LineOf(const Entry& entry) const;
  absl::Status Reopen();
  // Writes `lines` and removes the written part from its front.
  absl::Status Append(std::string_view* lines);
  void Write(const std::vector<Entry>& entries);
  absl::Duration Step();

  const Options options_;
  absl::Mutex mu_;
  bool is_closed_ ABSL_GUARDED_BY(mu_) = false;
  bool is_idle_ ABSL_GUARDED_BY(mu_) = false;      // The last step found no entry.
  std::vector<Entry> queue_ ABSL_GUARDED_BY(mu_);  // Bounded by `queued_bytes_`.
  std::atomic<size_t> queued_bytes_ = 0;
  std::atomic<uint64_t> dropped_ = 0;

  // Only the background job uses these fields.
  int fd_ = -1;
  bool torn_ = false;  // The file ends with a partly written line.
  uint64_t dropped_noted_ = 0;
  absl::Time warned_at_ = absl::InfinitePast();
  Job job_{"audit", [this] { return Step(); }};
};

}  // namespace keel::server
