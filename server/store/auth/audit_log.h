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

// One JSON line for each decision that matters, written in the background; docs/auth.md has the fields. No request
// waits for the file: what does not fit the queue or the disk is dropped, counted, and noted in the file. Thread-safe.
class AuditLog {
 public:
  struct Options {
    std::string path;    // Opened anew when the file has been moved away.
    bool reads = false;  // Also reads that were allowed.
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
  };

  // An error names the file and the cause.
  static absl::StatusOr<std::unique_ptr<AuditLog>> Open(const Options& options);
  ~AuditLog() { Close(); }

  // Writes what is queued; later records are dropped. Idempotent; by one thread.
  void Close();

  bool Wants(const Needs& needs, const absl::Status& status) const;
  void Record(Decision decision, const Needs& needs);
  uint64_t dropped() const { return dropped_.load(std::memory_order_relaxed); }

 private:
  struct Entry {
    absl::Time time;
    Decision decision;
    Needs needs;  // Owns its text.
    bool truncated = false;
    size_t bytes = 0;
  };

  explicit AuditLog(Options options) : options_(std::move(options)) {}
  bool IsDenial(const absl::Status& status) const;
  std::string LineOf(const Entry& entry) const;
  absl::Status Reopen();
  // Takes what has been written off the front of `lines`.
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

  // The job's.
  int fd_ = -1;
  bool torn_ = false;  // The file ends within a line.
  uint64_t dropped_noted_ = 0;
  absl::Time warned_at_ = absl::InfinitePast();
  Job job_{"audit", [this] { return Step(); }};
};

}  // namespace keel::server
