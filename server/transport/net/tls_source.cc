#include "server/transport/net/tls_source.h"

#include <sys/stat.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "base/log.h"

namespace keel::server {
namespace {

// File timestamps are coarse, so two quick writes can look like one. A file that was modified less than this long
// before a read is reloaded at the next check.
constexpr int64_t kSettledNs = 100'000'000;

int64_t Nanoseconds(const timespec& time) { return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec; }

int64_t NowNs() { return absl::ToUnixNanos(absl::Now()); }  // File times are wall-clock times.

}  // namespace

absl::StatusOr<std::shared_ptr<TlsSource>> TlsSource::Create(std::string endpoint, const TlsOptions& options) {
  std::shared_ptr<TlsSource> source(new TlsSource(std::move(endpoint), options));
  absl::MutexLock lock(&source->mu_);
  source->files_ = source->Look();
  absl::StatusOr<std::shared_ptr<const TlsContext>> context = TlsContext::Create(options);
  if (!context.ok()) return context.status();
  source->context_ = *std::move(context);
  return source;
}

std::shared_ptr<const TlsContext> TlsSource::Current() {
  if (companion_ != nullptr) companion_->Current();
  absl::MutexLock lock(&mu_);
  if (const FileStates now = Look(); now != files_) {
    files_ = now;
    Reload();
  }
  return context_;
}

TlsSource::Facts TlsSource::facts() const {
  absl::MutexLock lock(&mu_);
  return {.expires = context_->expires(), .reloads = reloads_, .file_error = file_error_};
}

TlsSource::FileStates TlsSource::Look() const {
  const int64_t settled = NowNs() - kSettledNs;
  FileStates states;
  size_t next = 0;
  for (const std::string* path :
       {&options_.cert_file, &options_.key_file, &options_.trusted_ca_file, &options_.crl_file}) {
    FileState& state = states[next++];
    struct stat facts{};
    if (path->empty() || stat(path->c_str(), &facts) != 0) continue;
    const int64_t changed = Nanoseconds(facts.st_ctim);
    state = {.modified_ns = Nanoseconds(facts.st_mtim),
             .changed_ns = changed > settled ? -1 : changed,
             .inode = facts.st_ino,
             .size = facts.st_size};
  }
  return states;
}

void TlsSource::Reload() {
  absl::StatusOr<std::shared_ptr<const TlsContext>> context = TlsContext::Create(options_, context_.get());
  if (!context.ok()) {
    const std::string error(context.status().message());
    // Keeps the previous context and warns once per error. The error may be temporary, because a certificate and its
    // key are replaced one after the other.
    if (error != file_error_) {
      KEEL_LOG_WARN("changed TLS files cannot be used; the previous files stay in force",
                    {{"endpoint", endpoint_}, {"error", error}});
    }
    file_error_ = error;
    return;
  }
  const bool same = (*context)->fingerprint() == context_->fingerprint();
  // The old context stays if the content is unchanged, so that clients can resume their sessions.
  if (same && file_error_.empty()) return;
  file_error_.clear();
  if (!same) {
    context_ = *std::move(context);
    ++reloads_;
  }
  KEEL_LOG_INFO("changed TLS files are in force", {{"endpoint", endpoint_}});
}

}  // namespace keel::server
