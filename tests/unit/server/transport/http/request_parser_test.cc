#include "server/transport/http/request_parser.h"

#include <gtest/gtest.h>

#include <boost/asio/buffer.hpp>
#include <string>
#include <string_view>

namespace keel::server {
namespace {

namespace http = boost::beast::http;

// Gives `parser` the head of a chunked request, then `body` in pieces of `piece_bytes`.
boost::system::error_code PutChunkedRequest(std::string_view body, size_t piece_bytes, RequestParser* parser) {
  constexpr std::string_view kHead = "POST /x HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
  boost::system::error_code error;
  EXPECT_EQ(parser->put(boost::asio::buffer(kHead.data(), kHead.size()), error), kHead.size());
  boost::beast::flat_buffer buffer;
  error = parser->PutChunks(&buffer);
  while (!body.empty() && error == http::error::need_more) {
    const std::string_view piece = body.substr(0, piece_bytes);
    body.remove_prefix(piece.size());
    buffer.commit(piece.copy(static_cast<char*>(buffer.prepare(piece.size()).data()), piece.size()));
    error = parser->PutChunks(&buffer);
  }
  return error;
}

TEST(RequestParserTest, AChunkedBodyMayArriveInPiecesOfAnySize) {
  struct Case {
    std::string_view sent;
    std::string_view body;
  };
  for (const auto& [sent, body] : {Case{"0\r\n\r\n", ""}, Case{"00\r\n\r\n", ""}, Case{"0;a=b\r\nC: d\r\n\r\n", ""},
                                   Case{"1\r\n0\r\n0\r\n\r\n", "0"}, Case{"02\r\n00\r\n1\r\nz\r\n0\r\n\r\n", "00z"}}) {
    for (size_t piece_bytes = 1; piece_bytes <= sent.size(); ++piece_bytes) {
      SCOPED_TRACE(testing::Message() << sent << "in pieces of " << piece_bytes);
      RequestParser parser;
      EXPECT_FALSE(PutChunkedRequest(sent, piece_bytes, &parser).failed());
      EXPECT_TRUE(parser.is_done());
      EXPECT_EQ(parser.get().body(), body);
    }
  }
}

TEST(RequestParserTest, AShortChunkHeaderThatIsNoNumberIsRefusedAtOnce) {
  RequestParser parser;
  EXPECT_EQ(PutChunkedRequest("z\r\n", 1, &parser), http::error::bad_chunk);
}

TEST(RequestParserTest, TrailersDoNotBecomeHeaders) {
  RequestParser parser;
  EXPECT_FALSE(PutChunkedRequest("0\r\nAuthorization: token\r\n\r\n", 100, &parser).failed());
  EXPECT_EQ(parser.get().count(http::field::authorization), 0U);
  EXPECT_EQ(parser.get().count(http::field::transfer_encoding), 1U);
}

}  // namespace
}  // namespace keel::server
