#pragma once

#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {

struct Newcomer {
  std::string keeld = {};  // The new member's program. If empty, it runs the same as the others.
  CallOptions call = {};   // Selects the member that receives the MemberAdd request.
};

// A cluster whose members come and go.
class MemberChangeTest : public ClusterTest {
 protected:
  // Retries `call` while the cluster refuses the change as not yet safe, or the call times out or loses its connection.
  static absl::StatusOr<MembersResponse> Insist(const std::function<absl::StatusOr<MembersResponse>()>& call);

  // Adds and starts a member, and returns its number.
  int Grow(Client& client, const Newcomer& newcomer = {});
  // Returns a new member's --initial-cluster, which has all current members under the names that they were started
  // with.
  std::string InitialCluster(const MembersResponse& response, int newcomer) const;

  uint64_t IdOf(Client& client, int number) const;
  // Waits for a member to end, and returns its exit code.
  std::optional<int> ExitOf(int number);
  void AwaitStarted(Client& client, int number) const;

 private:
  std::string NameAt(const std::string& peer_url) const;
};

}  // namespace keel::test
