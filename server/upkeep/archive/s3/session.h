#pragma once

#include <atomic>
#include <string>

#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "server/upkeep/archive/s3/http.h"
#include "server/upkeep/archive/s3/settings.h"

namespace keel::server::archive::s3 {

// Signs, sends and repeats requests to S3, and keeps the credentials fresh. It does no I/O before the first call.
// Thread-safe.
class Session {
 public:
  // Once `*cancelled` is true, calls end within a second.
  explicit Session(const std::atomic<bool>* cancelled = nullptr) : cancelled_(cancelled), http_(cancelled) {}

  // Returns a successful response, or an error of errors.h that names `address`. If `element` is not empty, a success
  // must have that XML element. A request whose query has a "prefix" goes to the bucket instead of an object.
  absl::StatusOr<Response> Call(const Address& address, const Request& request, const std::string& element = "");

 private:
  absl::StatusOr<Response> Attempt(const Address& address, Request request, const std::string& element);
  // Returns the settings, with credentials that can sign.
  absl::StatusOr<Settings> Current();
  absl::Status Refresh() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Fills in the credentials for the web identity, and returns when they expire.
  absl::StatusOr<absl::Time> AssumeRole(Settings* settings);
  void Pause(int failed_attempts) const;

  const std::atomic<bool>* const cancelled_;
  Http http_;
  std::atomic<int> attempts_ = 1;
  absl::Mutex mu_;  // It is held during a refresh, so that concurrent calls share one.
  Settings settings_ ABSL_GUARDED_BY(mu_);
  absl::Time refreshed_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  // These are monotonic times. Between them, a failed refresh leaves the old credentials in use.
  absl::Time refresh_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
  absl::Time expires_at_ ABSL_GUARDED_BY(mu_) = absl::InfinitePast();
};

}  // namespace keel::server::archive::s3
