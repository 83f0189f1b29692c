#pragma once

#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <cstddef>

namespace keel::server {

// Beast's parser of HTTP/1.1 requests, protected against the input on which Beast throws or asserts. Trailer fields are
// dropped, because they must not count as headers (RFC 9110, section 6.5.1).
class RequestParser final : public boost::beast::http::request_parser<boost::beast::http::string_body> {
 public:
  // A longer header name or value fails with error::header_limit, because Beast stores length + 2 in 16 bits.
  static constexpr size_t kFieldBytesMax = 65533;

  // Consumes the part of a chunked body that is in `buffer`. Returns error::need_more until the request is complete. Do
  // not use Beast's read operations for such a body. REQUIRES: chunked().
  boost::system::error_code PutChunks(boost::beast::flat_buffer* buffer);

 private:
  void on_field_impl(boost::beast::http::field name, boost::beast::string_view name_text,
                     boost::beast::string_view value, boost::system::error_code& error) override;
};

}  // namespace keel::server
