#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "server/transport/net/tls_context.h"

using BIO = struct bio_st;
using BIO_METHOD = struct bio_method_st;
using X509_STORE_CTX = struct x509_store_ctx_st;

namespace keel::server {

// A TLS client's first byte.
inline constexpr char kTlsHandshakeRecord = 0x16;

// The server or client side of TLS on a non-blocking socket. The caller owns the socket, polls it and closes it. All
// records of one write leave with one system call.
//
// Thread-safe: one thread may read while another one writes.
class TlsSession {
 public:
  // Makes the server side. With `http2`, it chooses HTTP/2 if the client offers that.
  TlsSession(std::shared_ptr<const TlsContext> context, int fd, bool http2);
  // Makes the client side, which speaks HTTP/2. The server's certificate must be valid for `host`, unless that is
  // empty.
  static std::unique_ptr<TlsSession> ForClient(std::shared_ptr<const TlsContext> context, int fd,
                                               const std::string& host);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // The caller repeats the handshake step whenever the socket is ready, until it is done or has failed.
  enum class Progress { kDone, kWantsRead, kWantsWrite, kFailed };
  Progress Handshake();
  // The reason why the handshake or a Read() has failed, for the log.
  const std::string& error() const { return error_; }
  // Returns the other side's certificate after the handshake, or null if it has shown none.
  const X509* peer_certificate();
  // The client's first bytes, which show whether it speaks TLS at all.
  std::string_view first_bytes() const { return {first_bytes_, first_size_}; }
  bool speaks_tls() const;

  // These work like non-blocking recv() and send(), including errno. A Read() that does not fill `out` leaves nothing
  // buffered. After EAGAIN, Write() must be called with the same bytes again, to which more may be appended.
  ssize_t Read(char* out, size_t size);
  ssize_t Write(std::span<const iovec> parts);
  // Sends close_notify, if the socket takes it.
  void SayGoodbye();

  // Judges the certificates of the other side during a handshake. Returns 1 if they are accepted.
  static int VerifyPeer(X509_STORE_CTX* store);
  // OpenSSL's callback that selects a connection's protocol (ALPN).
  static int ChooseProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                            const unsigned char* offered, unsigned int offered_size, void*);

 private:
  struct Hooks;

  // Returns false once the other side's certificate has expired or has been revoked.
  bool IsStillValid() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Like IsStillValid(), but also shuts the connection down if the certificate is no longer valid.
  bool MayGoOn() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Sends the encrypted output. Returns false and sets errno if some of it remains.
  bool Flush() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  static constexpr size_t kFirstBytes = 4;

  const std::shared_ptr<const TlsContext> context_;
  const int fd_;
  const bool http2_;
  std::string host_;  // The server's expected host. Only a client has one.

  absl::Mutex mu_;
  SSL* ssl_ ABSL_GUARDED_BY(mu_);
  std::string unsent_ ABSL_GUARDED_BY(mu_);   // Encrypted bytes that the socket has not taken yet.
  size_t accepted_ ABSL_GUARDED_BY(mu_) = 0;  // How many bytes of the last Write() are already encrypted in unsent_.
  // The last answer of IsStillValid() holds until this Unix time, and for this version of the revocations.
  int64_t valid_until_ ABSL_GUARDED_BY(mu_) = INT64_MAX;
  uint64_t revocations_seen_ ABSL_GUARDED_BY(mu_) = 0;
  bool is_cut_off_ ABSL_GUARDED_BY(mu_) = false;

  // The state of the current call, for OpenSSL's callbacks.
  std::string* out_ = nullptr;
  bool drained_ = false;  // The socket has nothing more for now.
  bool at_end_ = false;   // The socket has reached the end of its input.
  char first_bytes_[kFirstBytes] = {};
  size_t first_size_ = 0;
  std::string error_;
};

}  // namespace keel::server
