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

// TLS on a connected socket that does not block, as its server or its client speaks it. The socket belongs to somebody
// else, who waits for it and closes it. What is encrypted leaves with one system call, however many records it makes.
//
// Thread-safe: one thread may read while another one writes.
class TlsSession {
 public:
  // A server's. `http2`: it may be chosen when the client offers it.
  TlsSession(std::shared_ptr<const TlsContext> context, int fd, bool http2);
  // A client's, who speaks HTTP/2. `host`: the name or address for which the server's certificate has to be; empty: it
  // is known otherwise.
  static std::unique_ptr<TlsSession> ForClient(std::shared_ptr<const TlsContext> context, int fd,
                                               const std::string& host);
  ~TlsSession();
  TlsSession(const TlsSession&) = delete;
  TlsSession& operator=(const TlsSession&) = delete;

  // To be called again when the socket is ready for what it wants, until it is done or has failed.
  enum class Progress { kDone, kWantsRead, kWantsWrite, kFailed };
  Progress Handshake();
  // Why it has failed, or a Read() after it, in words for the log. Once it has.
  const std::string& error() const { return error_; }
  // Of the other side, after the handshake; null: it has shown none.
  const X509* peer_certificate();
  // How the client has begun: by that it can be told whether it speaks TLS at all.
  std::string_view first_bytes() const { return {first_bytes_, first_size_}; }
  bool speaks_tls() const;

  // Like recv() and send() of a socket that does not block, errno included. A Read() that does not fill `out` has left
  // nothing behind. Once Write() has failed with EAGAIN, the same bytes, and perhaps more, have to come again.
  ssize_t Read(char* out, size_t size);
  ssize_t Write(std::span<const iovec> parts);
  // Tells the client that nothing more will come, if the socket takes it.
  void SayGoodbye();

  // Judges the certificates of the other side during a handshake. Returns 1 if they are accepted.
  static int VerifyPeer(X509_STORE_CTX* store);
  // OpenSSL's question which protocol a connection speaks (ALPN).
  static int ChooseProtocol(SSL* ssl, const unsigned char** chosen, unsigned char* chosen_size,
                            const unsigned char* offered, unsigned int offered_size, void*);

 private:
  struct Hooks;

  // Returns false once the other side's certificate has expired or has been revoked.
  bool IsStillValid() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // The same for an open connection, which it shuts down if the answer is false.
  bool MayGoOn() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  // Sends what is encrypted. False, with errno: not all of it has left.
  bool Flush() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);

  static constexpr size_t kFirstBytes = 4;

  const std::shared_ptr<const TlsContext> context_;
  const int fd_;
  const bool http2_;
  std::string host_;  // A client's.

  absl::Mutex mu_;
  SSL* ssl_ ABSL_GUARDED_BY(mu_);
  std::string unsent_ ABSL_GUARDED_BY(mu_);   // Encrypted.
  size_t accepted_ ABSL_GUARDED_BY(mu_) = 0;  // Of the bytes that Write() was last given, in unsent_.
  // The last answer of IsStillValid() holds until this Unix time, and for this version of the revocations.
  int64_t valid_until_ ABSL_GUARDED_BY(mu_) = INT64_MAX;
  uint64_t revocations_seen_ ABSL_GUARDED_BY(mu_) = 0;
  bool is_cut_off_ ABSL_GUARDED_BY(mu_) = false;

  // What OpenSSL's hooks need to know of the call that is under way.
  std::string* out_ = nullptr;
  bool drained_ = false;  // The socket has nothing more for now.
  bool at_end_ = false;   // And never will.
  char first_bytes_[kFirstBytes] = {};
  size_t first_size_ = 0;
  std::string error_;
};

}  // namespace keel::server
