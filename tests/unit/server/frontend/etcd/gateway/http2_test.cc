// A member serves the same routes over HTTP/2 as over HTTP/1.1, also on the connections of gRPC clients.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <string_view>

#include "tests/unit/server/frontend/etcd/gateway/curl_client.h"
#include "tests/unit/server/frontend/etcd/gateway/gateway_fixture.h"

namespace keel::server {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class Http2Test : public GatewayTest {
 protected:
  CurlAnswer Get(const std::string& path) { return curl_.Call(url_.ToString() + path); }
  CurlAnswer PostOverHttp2(const std::string& path, const std::string& body) {
    return curl_.Call(url_.ToString() + path, &body);
  }

  CurlClient curl_{CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE};
};

TEST_F(Http2Test, EveryPageIsThere) {
  for (const char* path : {"/health", "/livez", "/readyz", "/readyz/serializable_read", "/version", "/metrics",
                           "/debug/vars", "//health", "/health?serializable=true"}) {
    SCOPED_TRACE(path);
    const CurlAnswer over_http2 = Get(path);
    EXPECT_EQ(over_http2.error, "");
    EXPECT_EQ(over_http2.version, CURL_HTTP_VERSION_2_0);
    EXPECT_EQ(over_http2.status, 200);
    Answer over_http1 = client_->Call("GET", path);
    EXPECT_EQ(over_http1.status, 200u);
    EXPECT_EQ(over_http2.headers.at("content-type"), over_http1.headers["Content-Type"]);
    EXPECT_EQ(over_http2.headers.at("access-control-allow-origin"), "*");
    EXPECT_TRUE(over_http2.headers.contains("date"));
    const bool changes = std::string_view(path) == "/metrics" || std::string_view(path) == "/debug/vars";
    if (!changes) {
      EXPECT_EQ(over_http2.body, over_http1.body);
    }
    EXPECT_EQ(std::to_string(over_http2.body.size()), over_http2.headers.at("content-length"));
  }
  EXPECT_EQ(Get("/nothing").status, 404);
  EXPECT_EQ(Get("/v3/kv/range").status, 501);
}

TEST_F(Http2Test, HeadGetsTheHeadersOnly) {
  CurlClient curl(CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE,
                  [](CURL* handle) { curl_easy_setopt(handle, CURLOPT_NOBODY, 1L); });
  const CurlAnswer answer = curl.Call(url_.ToString() + "/metrics");
  EXPECT_EQ(answer.error, "");
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body, "");
}

TEST_F(Http2Test, JsonRequestsAreServed) {
  const std::string value(1 << 20, 'v');
  const CurlAnswer put = PostOverHttp2("/v3/kv/put", json{{"key", Base64("k")}, {"value", Base64(value)}}.dump());
  EXPECT_EQ(put.status, 200) << put.error << put.body;
  const CurlAnswer range = PostOverHttp2("/v3/kv/range", json{{"key", Base64("k")}}.dump());
  EXPECT_EQ(range.status, 200);
  EXPECT_EQ(range.headers.at("content-type"), "application/json");
  EXPECT_TRUE(json::parse(range.body)["kvs"][0]["value"] == Base64(value));
  EXPECT_EQ(PostOverHttp2("/v3/kv/put", "{").status, 400);
  EXPECT_EQ(PostOverHttp2("/v3/kv/put", std::string(4 << 20, ' ')).status, 413);
}

TEST_F(Http2Test, AWatchGoesOnUntilItsClientLeaves) {
  std::string lines;
  int puts = 0;
  const std::string watch = json{{"create_request", {{"key", Base64("k")}}}}.dump();
  const CurlAnswer answer = curl_.Call(url_.ToString() + "/v3/watch", &watch, [&](std::string_view piece) {
    lines += piece;
    if (piece.back() == '\n' && puts < 3) Put("k", std::to_string(++puts));
    return lines.find(Base64("3")) == std::string::npos;
  });
  EXPECT_EQ(answer.error, "");
  EXPECT_THAT(lines, StartsWith("{\"result\":{\"header\":"));
  EXPECT_THAT(lines, HasSubstr("\"created\":true"));
}

}  // namespace
}  // namespace keel::server
