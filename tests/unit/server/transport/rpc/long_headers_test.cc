#include "server/transport/rpc/long_headers.h"

#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace keel::server {
namespace {

using Headers = std::vector<std::pair<std::string, std::string>>;

// Encodes requests with an nghttp2 client. Later requests refer to earlier ones through HPACK's table.
std::string Requests(const std::vector<Headers>& requests) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_option* option = nullptr;
  nghttp2_option_new(&option);
  nghttp2_option_set_max_send_header_block_length(option, 1u << 20);
  nghttp2_session* session = nullptr;
  nghttp2_session_client_new2(&session, callbacks, nullptr, option);
  nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, nullptr, 0);
  for (const Headers& headers : requests) {
    std::vector<nghttp2_nv> fields;
    for (const auto& [name, value] : headers) {
      fields.push_back({reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
                        reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(), value.size(),
                        NGHTTP2_NV_FLAG_NONE});
    }
    nghttp2_submit_request(session, nullptr, fields.data(), fields.size(), nullptr, nullptr);
  }
  std::string sent;
  const uint8_t* bytes = nullptr;
  for (ssize_t size; (size = nghttp2_session_mem_send(session, &bytes)) > 0;) {
    sent.append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(size));
  }
  nghttp2_session_del(session);
  nghttp2_option_del(option);
  nghttp2_session_callbacks_del(callbacks);
  return sent;
}

int KeepHeader(nghttp2_session*, const nghttp2_frame*, const uint8_t* name, size_t name_size, const uint8_t* value,
               size_t value_size, uint8_t, void* user) {
  static_cast<Headers*>(user)->emplace_back(std::string(reinterpret_cast<const char*>(name), name_size),
                                            std::string(reinterpret_cast<const char*>(value), value_size));
  return 0;
}

// Feeds `sent` to an nghttp2 server, `piece` bytes at a time. Returns the decoded headers, or none after an error.
Headers Understood(const std::string& sent, size_t piece) {
  Headers headers;
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, &KeepHeader);
  nghttp2_session* session = nullptr;
  nghttp2_option* option = nullptr;
  nghttp2_option_new(&option);
  nghttp2_option_set_no_http_messaging(option, 1);  // As in RpcSession, header values are not validated.
  nghttp2_session_server_new2(&session, callbacks, &headers, option);
  nghttp2_option_del(option);
  LongHeaders long_headers(1u << 20);
  bool broken = false;
  for (size_t at = 0; at < sent.size() && !broken; at += piece) {
    std::string_view bytes = std::string_view(sent).substr(at, piece);
    while (!bytes.empty()) {
      const std::string_view next = long_headers.Next(&bytes);
      broken = broken || nghttp2_session_mem_recv(session, reinterpret_cast<const uint8_t*>(next.data()),
                                                  next.size()) != static_cast<ssize_t>(next.size());
    }
  }
  // nghttp2 answers a broken connection with GOAWAY and stops reading.
  broken = broken || nghttp2_session_want_read(session) == 0;
  const uint8_t* answer = nullptr;
  while (nghttp2_session_mem_send(session, &answer) > 0) broken = broken || answer[3] == NGHTTP2_GOAWAY;
  nghttp2_session_del(session);
  nghttp2_session_callbacks_del(callbacks);
  return broken ? Headers() : headers;
}

Headers Request(Headers more) {
  Headers headers = {{":method", "POST"}, {":scheme", "http"}, {":path", "/a"}, {":authority", "here"}};
  headers.insert(headers.end(), more.begin(), more.end());
  return headers;
}

class LongHeadersTest : public ::testing::TestWithParam<size_t> {};

TEST_P(LongHeadersTest, OnlyWhatIsTooLongComesShorter) {
  const std::string longest(64 << 10, '\x7f');  // Huffman coding does not shorten this value.
  const std::string token(300, 't');
  const std::vector<Headers> requests = {
      Request({{"token", token}, {"x", "1"}}),
      Request({{"token", token}, {"long", std::string(100 << 10, '\x7f')}}),
      Request({{"token", token}, {"y", "2"}}),
      Request({{"just", longest}, {"token", token}}),
      Request({{"more", std::string(100 << 10, '\x7f')}, {"token", token}, {"z", "3"}}),
      Request({{"token", token}})};
  Headers expected;
  for (const Headers& request : requests) expected.insert(expected.end(), request.begin(), request.end());
  const Headers understood = Understood(Requests(requests), GetParam());
  ASSERT_EQ(understood.size(), expected.size());
  for (size_t i = 0; i < expected.size(); ++i) {
    EXPECT_EQ(understood[i].first, expected[i].first);
    if (expected[i].second.size() > longest.size()) {
      EXPECT_LT(understood[i].second.size(), longest.size());
    } else {
      EXPECT_TRUE(understood[i].second == expected[i].second) << expected[i].first;
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Pieces, LongHeadersTest, ::testing::Values(1, 5, 9, 1000, 16384, 16393, 1 << 20));

}  // namespace
}  // namespace keel::server
