#include "server/transport/http/request_parser.h"

#include <boost/beast/http/error.hpp>
#include <string_view>

namespace keel::server {
namespace {

// Returns true if `bytes` may be a partial last chunk. Such input is held back until more arrives, because Beast 1.74
// asserts if it gets it twice. Waiting is safe, since no complete last chunk is shorter than kShortest.
bool MayBeIncompleteLastChunk(std::string_view bytes) {
  constexpr std::string_view kShortest = "0\r\n\r\n";
  return bytes.starts_with('0') && bytes.size() < kShortest.size();
}

}  // namespace

boost::system::error_code RequestParser::PutChunks(boost::beast::flat_buffer* buffer) {
  boost::system::error_code error;
  while (!error && !is_done()) {
    const std::string_view bytes(static_cast<const char*>(buffer->data().data()), buffer->size());
    if (bytes.empty() || MayBeIncompleteLastChunk(bytes)) return boost::beast::http::error::need_more;
    buffer->consume(put(buffer->data(), error));
  }
  return error;
}

void RequestParser::on_field_impl(boost::beast::http::field name, boost::beast::string_view name_text,
                                  boost::beast::string_view value, boost::system::error_code& error) {
  if (is_header_done()) return;
  if (name_text.size() > kFieldBytesMax || value.size() > kFieldBytesMax) {
    error = boost::beast::http::error::header_limit;
    return;
  }
  get().insert(name, name_text, value);
}

}  // namespace keel::server
