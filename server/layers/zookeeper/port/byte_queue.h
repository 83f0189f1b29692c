#pragma once

#include <string>
#include <string_view>

namespace keel::server::zookeeper {

// Bytes that are appended at one end and consumed at the other. An empty queue keeps little memory.
class ByteQueue {
 public:
  std::string* tail() { return &bytes_; }  // The caller may only append to it.
  std::string_view view() const { return std::string_view(bytes_).substr(consumed_); }
  size_t size() const { return bytes_.size() - consumed_; }

  void Consume(size_t count) {
    constexpr size_t kKeptBytesMax = 16 << 10;
    consumed_ += count;
    if (consumed_ < size()) return;
    bytes_.erase(0, consumed_);
    consumed_ = 0;
    if (bytes_.capacity() > kKeptBytesMax) bytes_.shrink_to_fit();
  }

 private:
  std::string bytes_;
  size_t consumed_ = 0;
};

}  // namespace keel::server::zookeeper
