#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"
#include "server/transport/net/tls_context.h"

namespace keel::server {

// Gives new connections the TLS context of the files as they are now. Files that have changed and are no good change
// nothing: the context before them stays in force, and the log says why, once for each attempt. Thread-safe.
class TlsSource {
 public:
  // Fails as TlsContext::Create. `endpoint` is "client", "peer": for the log.
  static absl::StatusOr<std::shared_ptr<TlsSource>> Create(std::string endpoint, const TlsOptions& options);

  // Looks at the files, which takes some microseconds.
  std::shared_ptr<const TlsContext> Current();

  // Makes Current() look at the files of `other` too, which has no port that would. Call it before the source is
  // shared.
  void SetCompanion(std::shared_ptr<TlsSource> other) { companion_ = std::move(other); }

  struct Facts {
    absl::Time expires;      // Of the certificate in force.
    uint64_t reloads = 0;    // Since the start.
    std::string file_error;  // What is wrong with the files as they are now; empty: nothing.
  };
  Facts facts() const;

 private:
  // By which a file is known to have changed.
  struct FileState {
    int64_t modified_ns = 0;
    int64_t changed_ns = 0;
    uint64_t inode = 0;
    int64_t size = -1;  // There is none.
    friend bool operator==(const FileState&, const FileState&) = default;
  };
  using FileStates = std::array<FileState, 4>;

  TlsSource(std::string endpoint, const TlsOptions& options) : endpoint_(std::move(endpoint)), options_(options) {}
  FileStates Look() const;
  void Reload() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  const std::string endpoint_;
  const TlsOptions options_;
  std::shared_ptr<TlsSource> companion_;
  mutable absl::Mutex mu_;
  std::shared_ptr<const TlsContext> context_ ABSL_GUARDED_BY(mu_);
  FileStates files_ ABSL_GUARDED_BY(mu_);  // As they were when they were read last.
  uint64_t reloads_ ABSL_GUARDED_BY(mu_) = 0;
  std::string file_error_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
