#include "server/cluster/peer/peer_link.h"

#include <gtest/gtest.h>
#include <malloc.h>
#include <sched.h>

#include <thread>

#include "absl/synchronization/notification.h"
#include "tests/unit/server/cluster/peer/fakes.h"

namespace keel::server {
namespace {

// Has the threads that the calling one makes from now on run on its processor, and push it aside whenever they have
// something to do.
void ShareProcessorAsTheLeast(const std::function<void()>& make_threads) {
  cpu_set_t here;
  CPU_ZERO(&here);
  CPU_SET(sched_getcpu(), &here);
  ASSERT_EQ(sched_setaffinity(0, sizeof here, &here), 0);
  make_threads();
  const sched_param parameters{};
  ASSERT_EQ(sched_setscheduler(0, SCHED_IDLE, &parameters), 0);
}

// A connection that is refused may have ended before the call that opens it returns. Here it nearly always has.
TEST(PeerLinkTest, AnAttemptMayEndWhileItIsBeingMade) {
  mallopt(M_PERTURB, 0xa5);  // What is used after it has been freed shows.
  const PeerIdentity identity({.cluster_id = 7, .id = raft::MemberId(1)});
  const TempDir dir;
  std::thread([&] {
    std::unique_ptr<ClientIo> io;
    ASSERT_NO_FATAL_FAILURE(ShareProcessorAsTheLeast([&] { io = std::make_unique<ClientIo>("peer-io"); }));
    for (int i = 0; i < 200; ++i) {
      absl::Notification unreachable;
      PeerLink link({.peer = raft::MemberId(2),
                     .urls = {{.scheme = Url::Scheme::kUnix, .host = "", .port = 0, .path = dir.path() + "/nobody"}},
                     .queue_bytes_max = 1 << 20,
                     .queue_messages_max = 100,
                     .message_bytes_max = 1 << 20,
                     .redial_min = absl::Hours(1),
                     .redial_max = absl::Hours(1)},
                    io.get(), &identity,
                    {.reachable = [] { ADD_FAILURE() << "somebody is there"; },
                     .unreachable = [&] { unreachable.Notify(); },
                     .broken = [](const std::vector<Url>&) {},
                     .refused = [](raftpb::PeerAck::Refusal, const std::string&) {}});
      link.Start();
      unreachable.WaitForNotification();
      link.BeginStop();
      link.AwaitStopped();
    }
  }).join();
  mallopt(M_PERTURB, 0);
}

}  // namespace
}  // namespace keel::server
