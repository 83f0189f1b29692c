#include "server/transport/rpc/http_exchange.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "server/transport/net/on_io_thread.h"
#include "server/transport/rpc/rpc_connection.h"

namespace keel::server {

void HttpExchange::Start(HttpRequest request, const HttpServe& serve) {
  is_head_ = request.method == "HEAD";
  request.caller = caller_;
  serve(std::move(request), OnIoThread(call_->io_thread(), weak_from_this(), &HttpExchange::Respond));
}

void HttpExchange::Respond(HttpResponse response) {
  if (closed_) return;
  response.headers.emplace_back("date",
                                absl::FormatTime("%a, %d %b %Y %H:%M:%S GMT", absl::Now(), absl::UTCTimeZone()));
  if (response.rest == nullptr) response.headers.emplace_back("content-length", absl::StrCat(response.body.size()));
  call_->Respond(response);
  if (is_head_) return call_->Finish(absl::OkStatus(), std::nullopt);
  rest_ = std::move(response.rest);
  if (rest_ != nullptr) return NextPiece();
  Payload body(std::move(response.body));
  body.held = std::move(response.held);
  call_->Finish(absl::OkStatus(), std::move(body));
}

void HttpExchange::NextPiece() {
  rest_->Next(OnIoThread(call_->io_thread(), weak_from_this(), &HttpExchange::OnPiece));
}

void HttpExchange::OnPiece(std::optional<std::string> piece) {
  if (closed_) return;
  if (!piece.has_value()) return call_->Finish(absl::OkStatus(), std::nullopt);
  if (call_->Send(Payload(*std::move(piece)), /*more_follows=*/false)) return NextPiece();
  awaits_room_ = true;
}

void HttpExchange::OnRoom() {
  if (std::exchange(awaits_room_, false)) NextPiece();
}

void HttpExchange::OnClosed() {
  closed_ = true;
  rest_ = nullptr;
  caller_->Leave();
}

}  // namespace keel::server
