// The part of RpcSession that handles plain HTTP requests.

#include <nghttp2/nghttp2.h>

#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/string_view.h"
#include "server/transport/net/request_target.h"
#include "server/transport/rpc/http2_fields.h"
#include "server/transport/rpc/rpc_session.h"
#include "server/transport/rpc/rpc_stream.h"

namespace keel::server {
namespace {

// After a refusal, input is discarded up to this multiple of the largest allowed body.
constexpr size_t kIgnoredBodies = 16;

}  // namespace

void RpcSession::OnHttpRequest(Stream* stream) {
  HttpRequest& http = *stream->http;
  RequestTarget target = ParseRequestTarget(stream->headers.path);
  http.method = std::move(stream->http_method);
  http.path = std::move(target.path);
  http.query = std::move(target.query);
  const std::string& host = target.host.empty() ? stream->authority : target.host;
  if (!host.empty()) http.headers.emplace(http.headers.begin(), "Host", host);
  for (const auto& [name, value] : http.headers) {
    size_t length = 0;
    if (name == "content-length" && absl::SimpleAtoi(value, &length) && length > options_.http_body_bytes_max) {
      return RefuseHttp(stream, 413, "413 Payload Too Large");
    }
  }
}

void RpcSession::OnHttpData(Stream* stream, std::string_view bytes) {
  stream->held += bytes.size();
  if (stream->http_answered) return IgnoreHttpData(stream, bytes.size());
  if (stream->ended) return;
  stream->http->body.append(bytes);
  CountPart(stream);
  if (stream->http->body.size() > options_.http_body_bytes_max) {
    return RefuseHttp(stream, 413, "413 Payload Too Large");
  }
  if (all_part_bytes_ > options_.part_bytes_max) return RefuseHttp(stream, 503, "503 Service Unavailable");
  GiveBack(stream);
}

void RpcSession::OnHttpEnd(Stream* stream) {
  stream->called = true;
  events_.push_back({.kind = Event::Kind::kHttp,
                     .call = stream->id,
                     .http = std::make_unique<HttpRequest>(std::exchange(*stream->http, {}))});
  CountPart(stream);
}

// Keeps an answered stream open until the client has sent its whole request. Some clients (curl 7.88) lose the answer
// if the stream is reset while they send.
void RpcSession::AwaitHttpEnd(Stream* stream) {
  stream->http_answered = true;
  GiveBack(stream);
}

void RpcSession::IgnoreHttpData(Stream* stream, size_t bytes) {
  stream->ignored_bytes += bytes;
  if (stream->ignored_bytes <= kIgnoredBodies * options_.http_body_bytes_max) return GiveBack(stream);
  nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_NO_ERROR);
}

void RpcSession::Respond(int32_t call, const HttpResponse& response) {
  Stream* const stream = Find(call);
  if (stream == nullptr || stream->answering || stream->finish.has_value()) return;
  static const RpcMethod request_of_stream{.client_streams = true, .lasts = true};
  // Treats a streamed response as a long-lived call, because its client may leave it unread for a while, as watchers
  // do.
  if (response.rest != nullptr) stream->method = &request_of_stream;
  stream->answering = true;
  const std::string status = absl::StrCat(response.status);
  std::vector<nghttp2_nv> fields = {NamedField(":status", status)};
  for (const auto& [name, value] : response.headers) fields.push_back(Field(name, value));
  SubmitAnswer(stream, {fields});
}

void RpcSession::RefuseHttp(Stream* stream, int http_status, absl::string_view why) {
  stream->ended = true;
  DropPart(stream);
  Charge(stream, why.size());
  // The stream stays open, so the client needs Content-Length to know that the answer is complete.
  Respond(stream->id,
          {.status = http_status,
           .headers = {{"content-type", "text/plain; charset=utf-8"}, {"content-length", absl::StrCat(why.size())}}});
  Finish(stream->id, absl::OkStatus(), Payload(std::string(why)));
}

}  // namespace keel::server
