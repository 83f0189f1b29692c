#include "server/transport/net/client_io.h"

#include <boost/asio/steady_timer.hpp>

#include "base/thread_name.h"

namespace keel::server {
namespace {

// Asio opens its descriptors with the first timer or socket.
absl::Status OpenReactor(boost::asio::io_context& context) {
  try {
    const boost::asio::steady_timer first(context);
    return absl::OkStatus();
  } catch (const boost::system::system_error& error) {
    return absl::UnavailableError(error.what());
  }
}

}  // namespace

ClientIo::ClientIo(const char* name)
    : status_(OpenReactor(context_)), work_(boost::asio::make_work_guard(context_)), thread_([this, name] {
        NameThread(name);
        context_.run();
      }) {}

void ClientIo::Stop() {
  context_.stop();
  if (thread_.joinable()) thread_.join();
  lookups_.Stop();
}

}  // namespace keel::server
