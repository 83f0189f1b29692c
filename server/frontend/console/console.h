#pragma once

// The console: its files below /ui/, and below /ui/api/ the few answers that the JSON gateway cannot give
// (docs/console.md).

#include <memory>

#include "server/store/member.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

class TlsSource;

// It decides no rights itself: a request to /ui/api/ is answered only if the gateway, asked with the same headers,
// allows a call that reveals at least as much.
//
// Thread-safe. Answers only what IsConsolePath.
class Console : public HttpHandler {
 public:
  // `member` and `gateway` outlive it. `peer_tls` is for peer URLs that ask for TLS.
  static std::unique_ptr<Console> Start(const Member* member, HttpHandler* gateway,
                                        std::shared_ptr<TlsSource> peer_tls);

  // After the node and the gateway have stopped, and before the state is closed. Idempotent, blocks.
  virtual void Stop() = 0;
};

}  // namespace keel::server
