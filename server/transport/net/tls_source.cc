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

// The clock of file times stands still for some milliseconds at a time: what is written twice within one of them looks
// the same. A file that is younger than this when it is read is read again the next time.
constexpr int64_t kSettledNs = 100'000'000;

int64_t Nanoseconds(const timespec& time) { return int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec; }

int64_t NowNs() { return absl::ToUnixNanos(absl::Now()); }  // As file times are.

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
    struct stat facts {};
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
    // The files of a pair are never replaced at the same time, so this may last for a moment only.
    if (error != file_error_) {
      KEEL_LOG_WARN("changed TLS files cannot be used; those read before stay in force",
                    {{"endpoint", endpoint_}, {"error", error}});
    }
    file_error_ = error;
    return;
  }
  const bool same = (*context)->fingerprint() == context_->fingerprint();
  if (same && file_error_.empty()) return;  // Touched only. Clients' sessions go on with the old context.
  file_error_.clear();
  if (!same) {
    context_ = *std::move(context);
    ++reloads_;
  }
  KEEL_LOG_INFO("changed TLS files are in force", {{"endpoint", endpoint_}});
}

}  // namespace keel::server
