#pragma once

#include <sys/uio.h>

#include <array>
#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/compose.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/beast/core/bind_handler.hpp>
#include <boost/beast/core/role.hpp>
#include <boost/beast/websocket/teardown.hpp>
#include <cerrno>
#include <chrono>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "server/transport/net/byte_stream.h"

namespace keel::server {

// Adapts a connection to Beast's stream interface, with timeouts. It lives on one I/O thread. One read and one write
// may be in progress at once, and it may be moved only while neither is.
class HttpTransport {
 public:
  using executor_type = boost::asio::any_io_executor;
  using Clock = std::chrono::steady_clock;

  HttpTransport(boost::asio::io_context& context, Connection connection)
      : state_(std::make_shared<State>(context, std::move(connection))) {}

  executor_type get_executor() { return state_->timer.get_executor(); }
  bool is_open() const { return state_->stream.is_open(); }
  bool is_tls() const { return state_->stream.is_tls(); }
  const std::shared_ptr<const ClientOrigin>& origin() { return state_->stream.origin(); }
  int fd() { return state_->stream.fd(); }

  // Sets the deadline for the operations that begin from now on. When it passes, all operations in progress fail.
  void expires_after(Clock::duration time) { state_->limit = Clock::now() + time; }
  void expires_never() { state_->limit = std::nullopt; }

  void cancel() { state_->stream.Cancel(); }
  void close() {
    state_->timer.cancel();
    state_->stream.Close();
  }
  void EndWrites() { state_->stream.EndWrites(); }
  Connection Release() {
    state_->timer.cancel();
    return state_->stream.Release();
  }

  template <typename Buffers, typename Token>
  auto async_read_some(const Buffers& buffers, Token&& token) {
    return Begin<Reading>(buffers, std::forward<Token>(token));
  }
  template <typename Buffers, typename Token>
  auto async_write_some(const Buffers& buffers, Token&& token) {
    return Begin<Writing>(buffers, std::forward<Token>(token));
  }

 private:
  struct State {
    State(boost::asio::io_context& context, Connection connection)
        : stream(context, std::move(connection)), timer(context) {}

    ByteStream stream;
    boost::asio::steady_timer timer;
    std::optional<Clock::time_point> limit;
  };

  // Reads only into one buffer of a sequence, because there is rarely more than one.
  struct Reading {
    template <typename Buffers>
    explicit Reading(const Buffers& buffers) {
      const auto end = boost::asio::buffer_sequence_end(buffers);
      for (auto it = boost::asio::buffer_sequence_begin(buffers); it != end && buffer.size() == 0; ++it) buffer = *it;
    }
    bool empty() const { return buffer.size() == 0; }
    ssize_t Perform(ByteStream& stream) const { return stream.Read(static_cast<char*>(buffer.data()), buffer.size()); }
    template <typename Ready>
    static void Await(ByteStream& stream, Ready ready) {
      stream.AwaitInput(std::move(ready));
    }

    boost::asio::mutable_buffer buffer;
  };

  // Writes all buffers at once, so that an answer's headers and body leave together.
  struct Writing {
    template <typename Buffers>
    explicit Writing(const Buffers& buffers) {
      const auto end = boost::asio::buffer_sequence_end(buffers);
      for (auto it = boost::asio::buffer_sequence_begin(buffers); it != end && count < parts.size(); ++it) {
        const boost::asio::const_buffer buffer(*it);
        if (buffer.size() > 0)
          parts[count++] = {.iov_base = const_cast<void*>(buffer.data()), .iov_len = buffer.size()};
      }
    }
    bool empty() const { return count == 0; }
    ssize_t Perform(ByteStream& stream) const { return stream.Write(std::span(parts.data(), count)); }
    template <typename Ready>
    static void Await(ByteStream& stream, Ready ready) {
      stream.AwaitRoom(std::move(ready));
    }

    std::array<iovec, 4> parts;
    size_t count = 0;
  };

  template <typename Task>
  struct Operation {
    template <typename Self>
    void operator()(Self& self, boost::system::error_code waited = {}) {
      if (performed) return End(self);
      if (waited) {
        result = waited;
        return End(self);
      }
      const ssize_t count = task.empty() ? 0 : task.Perform(state->stream);
      if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
        begun = true;
        LimitTime();
        // The reference is taken first, because moving `self` moves this operation.
        ByteStream& stream = state->stream;
        return Task::Await(stream, std::move(self));
      }
      performed = true;
      if (count < 0) {
        result = boost::system::error_code(errno, boost::system::system_category());
      } else if (count == 0 && !task.empty()) {
        result = boost::asio::error::eof;
      } else {
        size = static_cast<size_t>(count);
      }
      if (begun) return End(self);
      // The completion is posted, because it must not run inside the call that began the operation.
      const executor_type executor = state->timer.get_executor();
      boost::asio::post(executor, std::move(self));
    }

    template <typename Self>
    void End(Self& self) {
      if (limited) state->timer.cancel();
      self.complete(result, size);
    }

    void LimitTime() {
      if (limited || !state->limit.has_value()) return;
      limited = true;
      state->timer.expires_at(*state->limit);
      state->timer.async_wait([weak = std::weak_ptr<State>(state)](boost::system::error_code error) {
        const auto late = weak.lock();
        if (!error && late != nullptr) late->stream.Cancel();
      });
    }

    std::shared_ptr<State> state;
    Task task;
    bool begun = false;  // The operation has waited once, so it is no longer inside the call that began it.
    bool performed = false;
    bool limited = false;
    boost::system::error_code result;
    size_t size = 0;
  };

  template <typename Task, typename Buffers, typename Token>
  auto Begin(const Buffers& buffers, Token&& token) {
    Operation<Task> operation{.state = state_, .task = Task(buffers)};
    return boost::asio::async_compose<Token, void(boost::system::error_code, size_t)>(std::move(operation), token,
                                                                                      state_->timer);
  }

  const std::shared_ptr<State> state_;
};

// NOLINTBEGIN(readability-identifier-naming): Beast finds these functions by their names.
// How Beast ends a WebSocket whose other side has said goodbye, or that takes too long.
template <typename Handler>
void async_teardown(boost::beast::role_type, HttpTransport& transport, Handler&& handler) {
  transport.EndWrites();
  boost::asio::post(transport.get_executor(),
                    boost::beast::bind_front_handler(std::forward<Handler>(handler), boost::system::error_code()));
}
inline void teardown(boost::beast::role_type, HttpTransport& transport, boost::system::error_code& error) {
  transport.EndWrites();
  error = {};
}
inline void beast_close_socket(HttpTransport& transport) { transport.close(); }
// NOLINTEND(readability-identifier-naming)

}  // namespace keel::server
