#include "client/src/send_batch.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>

namespace keel::client {
namespace {

// Corking costs three system calls per socket and batch, which a batch must save.
constexpr int64_t kBatchedCallsMin = 8;
constexpr int64_t kBatchedCallsPerConnectionMin = 4;

bool SetCork(int fd, int on) { return setsockopt(fd, IPPROTO_TCP, TCP_CORK, &on, sizeof(on)) == 0; }

}  // namespace

int64_t SendBatch::Capacity(int64_t calls_in_flight, int64_t connections, bool is_spread) {
  // An application that has configured a connection for each call wants its calls kept apart.
  if (calls_in_flight < kBatchedCallsMin || calls_in_flight <= connections) return 0;
  if (is_spread && calls_in_flight < connections * kBatchedCallsPerConnectionMin) return 0;
  return calls_in_flight / 2;  // The servers work on the other half meanwhile.
}

void SendBatch::Add(const std::shared_ptr<ChannelSocket>& socket, int64_t capacity, absl::Time now) {
  if (!IsOpen(capacity, now)) Flush();
  if (std::ranges::find(corked_, socket, &CorkedSocket::socket) == corked_.end()) {
    const std::optional<int> fd = socket->FindDescriptor();
    if (!fd.has_value() || !SetCork(*fd, 1)) return;
    corked_.push_back({socket, *fd});
  }
  if (requests_++ == 0) began_ = now;
}

void SendBatch::Flush() {
  // gRPC may have closed a descriptor at any time since FindDescriptor(), and the number may have been reused. Every
  // number that was corked is uncorked, so the worst effect on another socket is a change in timing during one batch.
  for (const CorkedSocket& corked : corked_) SetCork(corked.fd, 0);
  corked_.clear();
  requests_ = 0;
}

}  // namespace keel::client
