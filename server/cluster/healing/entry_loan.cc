#include "server/cluster/healing/entry_loan.h"

#include <algorithm>
#include <utility>
#include "base/status_macros.h"
#include "raft/wire.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/cluster/peer/peer_method.h"

namespace keel::server {
namespace {

constexpr size_t kLoanChunkBytes = 3U << 20;
constexpr int kLoansQueuedMax = 8;

}  // namespace

void EntryLender::AddTo(RpcMethods* methods) {
  AddPeerMethod<joining::LendRequest, joining::LendResponse>(
      methods, "keel.joining.Joining", "Lend",
      [this](const joining::LendRequest& request, absl::Time, const PeerAnswer<joining::LendResponse>& answer) {
        if (const absl::Status admitted = Admit(request); !admitted.ok()) return answer(admitted);
        ++queued_;
        queue_.Run([this, request, answer] {
          answer(Serve(request));
          --queued_;
        });
      });
}

absl::Status EntryLender::Admit(const joining::LendRequest& request) const {
  const joining::Standing own = standing_();
  if (own.cluster_id() == 0 || own.state() == joining::Standing::UNREADABLE || queued_ >= kLoansQueuedMax)
    return absl::UnavailableError("the member cannot lend entries now");
  return CheckCaller(request, own.cluster_id(), own.founding_id());
}

absl::StatusOr<joining::LendResponse> EntryLender::Serve(const joining::LendRequest& request) const {
  const raft::Index after(request.after());
  KEEL_ASSIGN_OR_RETURN(const std::vector<storage::LogRun> runs,
                        storage::ReadLogRuns(storage::Disk::Real(), log_dir_, after, raft::Index(request.through())));
  joining::LendResponse response;
  const auto run = std::find_if(runs.rbegin(), runs.rend(), [after](const auto& each) { return each.before == after; });
  if (run == runs.rend()) return response;
  if (const std::optional<raft::Term> term = run->term_before; term.has_value())
    response.set_term_before(term->value());
  size_t bytes = 0;
  for (const raft::Entry& entry : run->entries) {
    bytes += entry.bytes();
    if (bytes > kLoanChunkBytes) break;
    raftpb::Entry encoded;
    raft::EncodeEntry(entry, &encoded);
    response.add_entries(encoded.SerializeAsString());
  }
  return response;
}

absl::StatusOr<storage::LogRun> BorrowEntries(
    const joining::Standing& own, const LogSalvage& salvage,
    absl::FunctionRef<absl::StatusOr<joining::LendResponse>(const joining::LendRequest&)> ask) {
  storage::LogRun run{.before = salvage.wanted_after, .term_before = std::nullopt};
  joining::LendRequest request;
  request.set_cluster_id(own.cluster_id());
  request.set_founding_id(own.founding_id());
  request.set_through(salvage.wanted_through.value());
  while (run.last() < salvage.wanted_through) {
    request.set_after(run.last().value());
    KEEL_ASSIGN_OR_RETURN(const joining::LendResponse response, ask(request));
    const auto term_before =
        response.has_term_before() ? std::optional(raft::Term(response.term_before())) : std::nullopt;
    if (run.entries.empty()) run.term_before = term_before;
    if (response.entries().empty() || term_before != run.TermAt(run.last())) break;
    for (const std::string& bytes : response.entries()) {
      raftpb::Entry encoded;
      if (!encoded.ParseFromString(bytes)) encoded.Clear();
      KEEL_ASSIGN_OR_RETURN(raft::Entry entry, raft::DecodeEntry(std::move(encoded)));
      if (!run.Append(std::move(entry))) return absl::InvalidArgumentError("the lent entries do not form a log");
    }
  }
  return run;
}

}  // namespace keel::server
