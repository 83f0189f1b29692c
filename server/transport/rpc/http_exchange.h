#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/transport/net/http_caller.h"
#include "server/transport/net/http_message.h"
#include "server/transport/rpc/connection_call.h"
#include "server/transport/rpc/server_call.h"

namespace keel::server {

// Serves one plain HTTP request on a gRPC connection. Only the I/O thread uses it. The ConnectionCall keeps it alive
// until the response is complete or the call ends.
class HttpExchange final : public CallHandler, public std::enable_shared_from_this<HttpExchange> {
 public:
  explicit HttpExchange(std::shared_ptr<ConnectionCall> call) : call_(std::move(call)) {}

  void Start(HttpRequest request, const HttpServe& serve);

 private:
  void Respond(HttpResponse response);
  void NextPiece();
  void OnPiece(std::optional<std::string> piece);
  void OnRoom() override;
  void OnClosed() override;

  const std::shared_ptr<ConnectionCall> call_;
  const std::shared_ptr<GoneCaller> caller_ = std::make_shared<GoneCaller>();
  std::shared_ptr<HttpStream> rest_;
  bool is_head_ = false;  // The response to a HEAD request is sent without its body.
  bool awaits_room_ = false;
  bool closed_ = false;
};

}  // namespace keel::server
