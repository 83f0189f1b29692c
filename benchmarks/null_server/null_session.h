#pragma once

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"

namespace keel::bench {

// The server's side of one gRPC connection, at the least cost: Put and Range get fixed responses, other methods
// UNIMPLEMENTED, and no request is parsed. The frames are written here because nghttp2's session layer is part of the
// cost that the comparison is to show. Only for load generators: a stream's window is assumed to hold one response.
class NullSession {
 public:
  NullSession();

  // False: the bytes are not HTTP/2, or the client has too many calls open.
  bool Receive(std::string_view bytes);
  // The caller erases what it has sent.
  std::string& output() { return output_; }
  // Puts and ranges.
  uint64_t answered() const { return answered_; }

 private:
  struct Call {
    uint32_t stream;
    const std::string* response;
  };

  bool OnFrame(uint8_t type, uint8_t flags, uint32_t stream, std::string_view payload);
  bool OnHeaders(uint32_t stream, std::string_view block);
  void OnData(uint32_t stream, size_t size, bool is_last);
  void AnswerWithinWindow();
  void AckPing();
  void AddFrame(uint8_t type, uint8_t flags, uint32_t stream, std::string_view payload);

  std::unique_ptr<nghttp2_hd_inflater, void (*)(nghttp2_hd_inflater*)> inflater_{nullptr, nghttp2_hd_inflate_del};
  std::string input_;
  std::string output_;
  bool has_preface_ = false;
  absl::flat_hash_map<uint32_t, const std::string*> receiving_;  // The response, by stream.
  std::deque<Call> complete_;
  size_t send_window_ = NGHTTP2_INITIAL_CONNECTION_WINDOW_SIZE;
  uint32_t received_since_update_ = 0;
  std::string unacked_ping_;
  size_t sent_since_ping_ = 0;
  uint64_t answered_ = 0;
};

}  // namespace keel::bench
