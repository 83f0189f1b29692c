#pragma once

#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "keel/client.h"
#include "tests/cluster/end_to_end/fixture.h"

namespace keel::test {

struct Newcomer {
  std::string keeld = {};  // The program it runs; empty: that of the others.
  CallOptions call = {};   // Who is asked to add it.
};

// A cluster whose members come and go.
class MemberChangeTest : public ClusterTest {
 protected:
  // Repeats `call` while a rule of safety says "not yet", or when it went to a member that has just been killed, by
  // itself or through another.
  static absl::StatusOr<MembersResponse> Insist(const std::function<absl::StatusOr<MembersResponse>()>& call);

  // Adds and starts one; its number.
  int Grow(Client& client, const Newcomer& newcomer = {});
  // --initial-cluster of a new member: all by now, by the names they were started with.
  std::string InitialCluster(const MembersResponse& response, int newcomer) const;

  uint64_t IdOf(Client& client, int number) const;
  // How a member ended, once it has.
  std::optional<int> ExitOf(int number);
  void AwaitStarted(Client& client, int number) const;

 private:
  std::string NameAt(const std::string& peer_url) const;
};

}  // namespace keel::test
