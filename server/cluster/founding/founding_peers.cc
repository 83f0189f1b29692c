#include "server/cluster/founding/founding_peers.h"

#include <utility>

#include "absl/synchronization/blocking_counter.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "proto/peer.pb.h"
#include "server/cluster/peer/peer_identity.h"

namespace keel::server {

void FoundingPeers::Add(uint64_t member_id, const Url& url) {
  constexpr size_t kAddressesMax = 256;
  if (addresses_.size() >= kAddressesMax) return;
  addresses_.emplace(url.ToString(), Address{.member_id = member_id, .url = url});
}

std::vector<founding::Response> FoundingPeers::Ask(const Founder::Round& round, absl::Duration timeout) {
  constexpr size_t kResponseBytesMax = 4u << 20;
  std::vector<Address*> asked;
  for (auto& [text, address] : addresses_) {
    if (round.to.empty() || (address.response.ok() && round.to.contains(address.member_id))) asked.push_back(&address);
  }
  absl::BlockingCounter pending(static_cast<int>(asked.size()));
  for (Address* const address : asked) {
    if (address->channel == nullptr) {
      const ClientConnection::Options options{.message_bytes_max = kResponseBytesMax, .dial = {.tls = tls_}};
      address->channel =
          std::make_unique<RpcChannel>(&io_, std::vector{address->url}, options.WithTimeoutsOfAtLeast(timeout));
    }
    calls_.Ask<founding::Response>(address->channel.get(), "/keel.founding.Founding/Ask", round.request,
                                   Clock::Real().Now() + timeout,
                                   [address, &pending](absl::StatusOr<founding::Response> response) {
                                     address->response = std::move(response);
                                     pending.DecrementCount();
                                   });
  }
  pending.Wait();

  std::vector<founding::Response> responses;
  for (Address* const address : asked) {
    if (absl::IsUnimplemented(address->response.status())) {
      address->response = AskReleased(*address, round.request.cluster_id(), timeout);
    }
    if (!address->response.ok()) {
      NoteFailure(round.request.member_id(), address);
      continue;
    }
    address->member_id = address->response->member_id();
    address->logged_error.clear();
    responses.push_back(*address->response);
  }
  return responses;
}

absl::StatusOr<founding::Response> FoundingPeers::AskReleased(const Address& address, uint64_t cluster_id,
                                                              absl::Duration timeout) {
  KEEL_ASSIGN_OR_RETURN(const auto list,
                        calls_.AskAndWait<peer::ListResponse>(address.channel.get(), "/keel.peer.Members/List",
                                                              peer::ListRequest(), Clock::Real().Now() + timeout));
  KEEL_RETURN_IF_ERROR(CheckCluster(cluster_id, list.cluster_id()));
  founding::Response response;
  response.set_standing(founding::Response::RELEASED);
  response.set_member_id(address.member_id);
  for (const auto& directory : list.directories()) {
    AddSeat(directory.member_id(), directory.directory_id(), response.mutable_charter());
  }
  return response;
}

void FoundingPeers::NoteFailure(uint64_t self, Address* address) {
  address->channel = nullptr;  // Drops the connection, which may have stalled.
  const absl::Status& status = address->response.status();
  // Logs an error only if it differs from the last one. All network errors count as equal, because their text changes
  // with each attempt.
  const bool is_refusal = absl::IsFailedPrecondition(status) || absl::IsUnauthenticated(status);
  const std::string error = is_refusal ? std::string(status.message()) : "unreachable";
  if (std::exchange(address->logged_error, error) == error) return;
  KEEL_LOG_WARN("peer not reachable", {{"member", HexId(self)},
                                       {"peer", HexId(address->member_id)},
                                       {"url", address->url.ToString()},
                                       {"error", status}});
}

}  // namespace keel::server
