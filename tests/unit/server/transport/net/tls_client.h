#pragma once

// A blocking OpenSSL client that exposes details which real clients hide.

#include <arpa/inet.h>
#include <netinet/in.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>
#include <string_view>

#include "base/url.h"
#include "certificate/openssl.h"

namespace keel::server {

inline int ConnectTo(const Url& url) {
  const int fd = socket(AF_INET, SOCK_STREAM, 0);
  const timeval timeout{.tv_sec = 30, .tv_usec = 0};
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(url.port);
  inet_pton(AF_INET, "127.0.0.1", &address.sin_addr);
  if (connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) return fd;
  close(fd);
  return -1;
}

class TlsClient {
 public:
  struct Options {
    std::string ca_file;
    std::string cert_file;  // Empty for a client without a certificate.
    std::string key_file;
    std::string protocols;  // The ALPN list in wire format, such as "\x02h2".
    int version = 0;        // For example TLS1_2_VERSION. 0 allows any version.
    SSL_SESSION* session = nullptr;
  };

  TlsClient(const Url& url, const Options& options) : context_(SSL_CTX_new(TLS_client_method())), fd_(ConnectTo(url)) {
    SSL_CTX_load_verify_locations(context_, options.ca_file.c_str(), nullptr);
    SSL_CTX_set_verify(context_, SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_min_proto_version(context_, options.version);
    SSL_CTX_set_max_proto_version(context_, options.version);
    if (!options.cert_file.empty()) {
      SSL_CTX_use_certificate_chain_file(context_, options.cert_file.c_str());
      SSL_CTX_use_PrivateKey_file(context_, options.key_file.c_str(), SSL_FILETYPE_PEM);
    }
    ssl_ = SSL_new(context_);
    SSL_set_fd(ssl_, fd_);
    if (!options.protocols.empty()) {
      SSL_set_alpn_protos(ssl_, reinterpret_cast<const unsigned char*>(options.protocols.data()),
                          static_cast<unsigned int>(options.protocols.size()));
    }
    if (options.session != nullptr) SSL_set_session(ssl_, options.session);
    if (SSL_connect(ssl_) != 1) error_ = TakeOpenSslErrors();
  }
  ~TlsClient() {
    SSL_free(ssl_);
    SSL_CTX_free(context_);
    close(fd_);
  }
  TlsClient(const TlsClient&) = delete;
  TlsClient& operator=(const TlsClient&) = delete;

  // Sends an HTTP/1.1 request with `Connection: close`, and returns the answer or the error.
  std::string Get(const std::string& path) {
    if (!error_.empty()) return error_;
    const std::string request = "GET " + path + " HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
    SSL_write(ssl_, request.data(), static_cast<int>(request.size()));
    std::string answer;
    char chunk[16384];
    for (int size; (size = SSL_read(ssl_, chunk, sizeof chunk)) > 0;) answer.append(chunk, static_cast<size_t>(size));
    const std::string error = TakeOpenSslErrors();
    return answer.empty() ? error : answer;
  }

  // Upgrades to a WebSocket, sends one short message, and returns the response up to the end of its first JSON object.
  std::string Upgrade(const std::string& path, const std::string& message) {
    const std::string request = "GET " + path +
                                " HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                                "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    SSL_write(ssl_, request.data(), static_cast<int>(request.size()));
    if (ReadUntil("\r\n\r\n").find(" 101 ") == std::string::npos) return "no WebSocket";
    std::string sent = "\x81";                         // A final text frame (RFC 6455, section 5.2).
    sent += static_cast<char>(0x80 | message.size());  // A client must mask its frames.
    sent += std::string(4, '\0') + message;
    SSL_write(ssl_, sent.data(), static_cast<int>(sent.size()));
    return ReadUntil("}}");
  }

  const std::string& error() const { return error_; }
  std::string version() const { return SSL_get_version(ssl_); }
  std::string protocol() const {
    const unsigned char* chosen = nullptr;
    unsigned int size = 0;
    SSL_get0_alpn_selected(ssl_, &chosen, &size);
    return {reinterpret_cast<const char*>(chosen), size};
  }
  bool resumed() const { return SSL_session_reused(ssl_) == 1; }
  // The caller frees the session. Get() must come first, because the server's ticket arrives with its first answer.
  SSL_SESSION* TakeSession() { return SSL_get1_session(ssl_); }

 private:
  std::string ReadUntil(std::string_view end) {
    std::string answer;
    char chunk[4096];
    while (answer.find(end) == std::string::npos) {
      const int size = SSL_read(ssl_, chunk, sizeof chunk);
      if (size <= 0) break;
      answer.append(chunk, static_cast<size_t>(size));
    }
    return answer;
  }

  SSL_CTX* const context_;
  const int fd_;
  SSL* ssl_ = nullptr;
  std::string error_;
};

}  // namespace keel::server
