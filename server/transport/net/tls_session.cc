#include "server/transport/net/tls_session.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "base/log.h"
#include "certificate/openssl.h"
#include "server/transport/net/certificate_names.h"
#include "server/transport/net/peer_address.h"
#include "server/transport/net/revocations.h"

namespace keel::server {
namespace {

// This many bytes are encrypted at a time, so that several records share a system call.
constexpr size_t kWriteBytes = 64u << 10;
constexpr size_t kOutKeptBytes = 256u << 10;
constexpr unsigned char kHttp2Only[] = "\x02h2";

// Returns the thread's buffer for encrypted output. A session keeps only the bytes that its socket did not take.
std::string* Out() {
  thread_local std::string out;
  if (out.capacity() > kOutKeptBytes) out = std::string();
  out.clear();
  return &out;
}

// Clears OpenSSL's error queue. Peeks first, which is much cheaper, because the queue is nearly always empty.
void ClearStaleErrors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

}  // namespace

// The callbacks that OpenSSL calls.
struct TlsSession::Hooks {
  static TlsSession& Of(BIO* bio) { return *static_cast<TlsSession*>(BIO_get_data(bio)); }

  static int Write(BIO* bio, const char* bytes, int size) {
    Of(bio).out_->append(bytes, static_cast<size_t>(size));
    return size;
  }

  static int Read(BIO* bio, char* out, int size) {
    TlsSession& self = Of(bio);
    BIO_clear_retry_flags(bio);
    if (self.drained_) {
      BIO_set_retry_read(bio);
      return -1;
    }
    ssize_t count = 0;
    do {
      count = recv(self.fd_, out, static_cast<size_t>(size), MSG_DONTWAIT);
    } while (count < 0 && errno == EINTR);
    if (count < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
      self.drained_ = true;
      BIO_set_retry_read(bio);
      return -1;
    }
    if (count <= 0) {
      self.at_end_ = true;
      return static_cast<int>(count);
    }
    self.drained_ = count < size;
    const size_t first = std::min(kFirstBytes - self.first_size_, static_cast<size_t>(count));
    std::memcpy(self.first_bytes_ + self.first_size_, out, first);
    self.first_size_ += first;
    return static_cast<int>(count);
  }

  static long Control(BIO* bio, int command, long, void*) {
    if (command == BIO_CTRL_EOF) return Of(bio).at_end_ ? 1 : 0;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
  }

  static BIO* Open(TlsSession* session) {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "keel socket");
      KEEL_CHECK(made != nullptr);
      BIO_meth_set_write(made, &Write);
      BIO_meth_set_read(made, &Read);
      BIO_meth_set_ctrl(made, &Control);
      return made;
    }();
    BIO* const bio = BIO_new(method);
    KEEL_CHECK(bio != nullptr);
    BIO_set_data(bio, session);
    BIO_set_init(bio, 1);
    return bio;
  }
};

int TlsSession::VerifyPeer(X509_STORE_CTX* store) {
  const auto* const ssl =
      static_cast<const SSL*>(X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto& self = *static_cast<TlsSession*>(SSL_get_app_data(ssl));
  const TlsSide side = self.context_->role() == TlsRole::kServer ? TlsSide::kClient : TlsSide::kServer;
  const auto refuse = [&](int error, const std::string& reason) {
    self.error_ = absl::StrCat(side == TlsSide::kClient ? "client" : "server", " certificate ", reason);
    X509_STORE_CTX_set_error(store, error);  // This selects the alert that the other side gets.
    return 0;
  };
  TrustStore::Verdict verdict = self.context_->trust().Verify(PresentedIn(store), side);
  if (!verdict.ok()) return refuse(verdict.error, verdict.reason);
  for (int depth = 0; depth < sk_X509_num(verdict.chain.get()); ++depth) {
    X509* const certificate = sk_X509_value(verdict.chain.get(), depth);
    absl::Status allowed = self.context_->CheckPeer(certificate, depth);
    if (depth == 0 && !self.host_.empty() && !IsFor(certificate, self.host_)) {
      allowed = absl::NotFoundError(absl::StrCat("is for ", NamesOf(certificate).ToString(), ", not for ", self.host_));
    }
    if (allowed.ok()) continue;
    return refuse(absl::IsNotFound(allowed) ? X509_V_ERR_HOSTNAME_MISMATCH : X509_V_ERR_CERT_REVOKED,
                  absl::StrCat(TextOf(X509_get_subject_name(certificate)), ": ", allowed.message()));
  }
  X509_STORE_CTX_set0_verified_chain(store, verdict.chain.release());
  return 1;
}

TlsSession::TlsSession(std::shared_ptr<const TlsContext> context, int fd, bool http2)
    : context_(std::move(context)), fd_(fd), http2_(http2), ssl_(SSL_new(context_->ssl_context())) {
  KEEL_CHECK(ssl_ != nullptr);
  SSL_set_app_data(ssl_, this);
  BIO* const bio = Hooks::Open(this);
  SSL_set_bio(ssl_, bio, bio);
  SSL_set_accept_state(ssl_);
  if (context_->asks_for_certificate()) {
    SSL_set_verify(ssl_, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
  }
}

std::unique_ptr<TlsSession> TlsSession::ForClient(std::shared_ptr<const TlsContext> context, int fd,
                                                  const std::string& host) {
  auto session = std::make_unique<TlsSession>(std::move(context), fd, /*http2=*/true);
  absl::MutexLock lock(&session->mu_);
  SSL* const ssl = session->ssl_;
  SSL_set_connect_state(ssl);
  KEEL_CHECK_EQ(SSL_set_alpn_protos(ssl, kHttp2Only, sizeof kHttp2Only - 1), 0);
  if (host.empty()) return session;
  session->host_ = host;
  if (OpenSslPtr<ASN1_OCTET_STRING>(a2i_IPADDRESS(host.c_str())) == nullptr)
    SSL_set_tlsext_host_name(ssl, host.c_str());
  return session;
}

TlsSession::~TlsSession() {
  // Marks the connection as shut down, or OpenSSL would drop a broken connection's session from its cache.
  SSL_set_shutdown(ssl_, SSL_SENT_SHUTDOWN);
  SSL_free(ssl_);
}

const X509* TlsSession::peer_certificate() {
  absl::MutexLock lock(&mu_);
  return SSL_get0_peer_certificate(ssl_);
}

int TlsSession::ChooseProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                               const unsigned char* offered, unsigned int offered_size, void*) {
  static constexpr unsigned char kProtocols[] = "\x02h2\x08http/1.1";
  constexpr unsigned int kHttp2Bytes = 3;
  const unsigned int skipped = static_cast<const TlsSession*>(SSL_get_app_data(ssl))->http2_ ? 0 : kHttp2Bytes;
  unsigned char* found = nullptr;
  const int result = SSL_select_next_proto(&found, chosen_size, kProtocols + skipped, sizeof kProtocols - 1 - skipped,
                                           offered, offered_size);
  *chosen = found;
  // Accepts a client that offers no known protocol. Its first bytes then determine the protocol.
  return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

bool TlsSession::speaks_tls() const { return first_size_ == 0 || first_bytes_[0] == kTlsHandshakeRecord; }

bool TlsSession::IsStillValid() {
  if (!context_->asks_for_certificate()) return true;
  revocations_seen_ = context_->revocations().version();
  X509* const own = SSL_get0_peer_certificate(ssl_);
  if (own == nullptr) return false;
  const int64_t now = std::time(nullptr);
  bool is_revoked = false;
  const auto examine = [&](X509* certificate) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_) {
    is_revoked = is_revoked || context_->revocations().Contains(certificate);
    // Ignores issuers that have already expired. The peer sent them, but they cannot be part of the verified chain.
    const int64_t expires = absl::ToUnixSeconds(TimeOf(X509_get0_notAfter(certificate)));
    if (certificate == own || expires > now) valid_until_ = std::min(valid_until_, expires);
  };
  examine(own);
  const STACK_OF(X509)* const issuers = SSL_get_peer_cert_chain(ssl_);
  for (int i = 0; i < sk_X509_num(issuers); ++i) examine(sk_X509_value(issuers, i));
  if (!is_revoked && now < valid_until_) return true;
  error_ = absl::StrCat(context_->role() == TlsRole::kServer ? "client" : "server", " certificate ",
                        TextOf(X509_get_subject_name(own)), is_revoked ? ": is revoked" : ": has expired");
  return false;
}

bool TlsSession::MayGoOn() {
  if (!is_cut_off_) {
    const bool is_unchanged =
        std::time(nullptr) < valid_until_ && revocations_seen_ == context_->revocations().version();
    if (is_unchanged || context_->keeps_connections() || IsStillValid()) return true;
    is_cut_off_ = true;
    KEEL_LOG_WARN("closing a connection whose certificate is no longer valid",
                  {{"remote-addr", RemoteAddress(fd_)}, {"error", error_}});
    shutdown(fd_, SHUT_RDWR);
  }
  errno = ECONNABORTED;
  return false;
}

TlsSession::Progress TlsSession::Handshake() {
  absl::MutexLock lock(&mu_);
  out_ = Out();
  drained_ = false;
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_);
  const int error = result == 1 ? SSL_ERROR_NONE : SSL_get_error(ssl_, result);
  // Checks expiry and revocation here, because a resumed session skips certificate verification.
  if (result == 1 && !IsStillValid()) return Progress::kFailed;
  if (error != SSL_ERROR_NONE && error != SSL_ERROR_WANT_READ) {
    const std::string why = TakeOpenSslErrors();
    if (error_.empty()) error_ = at_end_ ? "the other side closed the connection" : why;
    if (!at_end_ && speaks_tls()) Flush();  // Sends the alert that tells the other side why.
    return Progress::kFailed;
  }
  if (!Flush()) return errno == EAGAIN ? Progress::kWantsWrite : Progress::kFailed;
  return result == 1 ? Progress::kDone : Progress::kWantsRead;
}

ssize_t TlsSession::Read(char* out, size_t size) {
  absl::MutexLock lock(&mu_);
  if (!MayGoOn()) return -1;
  out_ = Out();
  drained_ = false;
  ClearStaleErrors();
  size_t total = 0;
  int error = SSL_ERROR_NONE;
  while (total < size && error == SSL_ERROR_NONE) {
    size_t count = 0;
    const int result = SSL_read_ex(ssl_, out + total, size - total, &count);
    total += count;
    if (result != 1) error = SSL_get_error(ssl_, result);
    if (result == 1 && drained_ && SSL_has_pending(ssl_) == 0) break;
  }
  // Sends any output that the read produced, such as the answer to a key update. The next write sends what remains.
  if (!out_->empty()) Flush();
  if (total > 0) return static_cast<ssize_t>(total);
  if (error == SSL_ERROR_WANT_READ) {
    errno = EAGAIN;
    return -1;
  }
  if (error == SSL_ERROR_ZERO_RETURN || at_end_) return 0;
  error_ = TakeOpenSslErrors();
  errno = EPROTO;
  return -1;
}

ssize_t TlsSession::Write(std::span<const iovec> parts) {
  absl::MutexLock lock(&mu_);
  if (!MayGoOn()) return -1;
  out_ = Out();
  if (accepted_ == 0) {
    ClearStaleErrors();
    for (const iovec& part : parts) {
      size_t count = 0;
      if (accepted_ == kWriteBytes) break;
      if (SSL_write_ex(ssl_, part.iov_base, std::min(part.iov_len, kWriteBytes - accepted_), &count) != 1) {
        errno = EPIPE;
        return -1;
      }
      accepted_ += count;
      if (count < part.iov_len) break;
    }
  }
  if (!Flush()) return -1;
  return static_cast<ssize_t>(std::exchange(accepted_, 0));
}

void TlsSession::SayGoodbye() {
  absl::MutexLock lock(&mu_);
  out_ = Out();
  ERR_clear_error();
  SSL_shutdown(ssl_);
  ERR_clear_error();
  Flush();
}

bool TlsSession::Flush() {
  std::string* out = out_;
  if (!unsent_.empty()) {
    unsent_ += *out;
    out = &unsent_;
  }
  size_t sent = 0;
  while (sent < out->size()) {
    const ssize_t count = send(fd_, out->data() + sent, out->size() - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) break;
    sent += static_cast<size_t>(count);
  }
  const bool all = sent == out->size();
  const int error = errno == EWOULDBLOCK ? EAGAIN : errno;
  if (out == &unsent_) {
    unsent_.erase(0, sent);
    if (all) unsent_ = std::string();
  } else if (!all) {
    unsent_.assign(*out, sent);
  }
  errno = error;
  return all;
}

}  // namespace keel::server
