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

// Gives new connections a TLS context of the current files. If changed files are unusable, the previous context stays
// in force and the log says why. Thread-safe.
class TlsSource {
 public:
  // Fails as TlsContext::Create() does. `endpoint` names the port in the log: "client" or "peer".
  static absl::StatusOr<std::shared_ptr<TlsSource>> Create(std::string endpoint, const TlsOptions& options);

  // Returns the context, reloaded if the files have changed. The check takes a few microseconds.
  std::shared_ptr<const TlsContext> Current();

  // Makes Current() also reload `other`, a source for outgoing connections that nothing else checks periodically. Call
  // this before sharing this object between threads.
  void SetCompanion(std::shared_ptr<TlsSource> other) { companion_ = std::move(other); }

  struct Facts {
    absl::Time expires;      // The expiry of the certificate in force.
    uint64_t reloads = 0;    // The number of reloads since the start.
    std::string file_error;  // Why the files on disk could not be loaded, or empty if they were.
  };
  Facts facts() const;

 private:
  // The metadata that shows whether a file has changed.
  struct FileState {
    int64_t modified_ns = 0;
    int64_t changed_ns = 0;
    uint64_t inode = 0;
    int64_t size = -1;  // -1 if the file does not exist.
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
  FileStates files_ ABSL_GUARDED_BY(mu_);  // The files' metadata at the last read.
  uint64_t reloads_ ABSL_GUARDED_BY(mu_) = 0;
  std::string file_error_ ABSL_GUARDED_BY(mu_);
};

}  // namespace keel::server
