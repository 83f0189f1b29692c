#include "server/transport/rpc/rpc_server.h"

#include <algorithm>
#include <atomic>
#include <string>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "server/transport/rpc/rpc_connection.h"

namespace keel::server {
namespace {

class RpcServerImpl final : public RpcServer {
 public:
  RpcServerImpl(const Options& options, const RpcMethods* methods) {
    const auto part_bytes = std::make_shared<std::atomic<size_t>>(0);
    for (int i = 0; i < std::max(1, options.threads); ++i) {
      ios_.push_back(std::make_shared<RpcIo>(options, methods, part_bytes));
      ios_.back()->loop.Start(options.thread_name);
    }
  }
  ~RpcServerImpl() override { Stop(); }

  void TakeOver(Connection connection, std::string_view read) override {
    const std::shared_ptr<RpcIo>& io = ios_[next_.fetch_add(1, std::memory_order_relaxed) % ios_.size()];
    // One that comes too late is closed with its connection.
    auto taken = std::make_shared<RpcConnection>(io, std::move(connection));
    if (!taken->is_open()) return;
    io->loop.Post([io = io.get(), taken = std::move(taken), first = std::string(read)] {
      io->connections.emplace(taken.get(), taken);
      taken->Start(first);
      if (io->stopping) taken->Leave();
    });
  }

  void Stop() override {
    absl::MutexLock lock(&mu_);
    if (std::exchange(stopped_, true)) return;
    for (const auto& io : ios_) {
      io->loop.Post([io] {
        io->stopping = true;
        auto connections = io->connections;
        for (const auto& [raw, connection] : connections) connection->Leave();
      });
    }
    for (const auto& io : ios_) io->loop.Join();
  }

 private:
  std::vector<std::shared_ptr<RpcIo>> ios_;
  std::atomic<size_t> next_{0};
  absl::Mutex mu_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
};

}  // namespace

std::unique_ptr<RpcServer> RpcServer::Start(const Options& options, const RpcMethods* methods) {
  return std::make_unique<RpcServerImpl>(options, methods);
}

}  // namespace keel::server
