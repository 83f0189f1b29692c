#include "server/transport/net/client_io.h"

#include "base/thread_name.h"

namespace keel::server {

ClientIo::ClientIo(const char* name)
    : work_(boost::asio::make_work_guard(context_)), thread_([this, name] {
        NameThread(name);
        context_.run();
      }) {}

void ClientIo::Stop() {
  context_.stop();
  if (thread_.joinable()) thread_.join();
  lookups_.Stop();
}

}  // namespace keel::server
