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
constexpr int kRunsPerLoanMax = 256;

std::optional<raft::Term> TermBefore(const joining::LendResponse& response) {
  return response.has_term_before() ? std::optional(raft::Term(response.term_before())) : std::nullopt;
}

// Returns the run that begins with `response`, which is the answer to `request`.
absl::StatusOr<storage::LogRun> BorrowRun(joining::LendRequest request, joining::LendResponse response, LendCall ask) {
  storage::LogRun run{.before = raft::Index(request.after()), .term_before = TermBefore(response)};
  while (!response.entries().empty() && TermBefore(response) == run.TermAt(run.last())) {
    for (const std::string& bytes : response.entries()) {
      raftpb::Entry encoded;
      if (!encoded.ParseFromString(bytes)) encoded.Clear();
      KEEL_ASSIGN_OR_RETURN(raft::Entry entry, raft::DecodeEntry(std::move(encoded)));
      if (!run.Append(std::move(entry))) return absl::InvalidArgumentError("the lent entries do not form a log");
    }
    if (run.last().value() >= request.through()) break;
    request.set_after(run.last().value());
    KEEL_ASSIGN_OR_RETURN(response, ask(request));
  }
  return run;
}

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
  for (const storage::LogRun& each : runs) {
    if (each.before > after && (response.resumes_after() == 0 || each.before.value() < response.resumes_after()))
      response.set_resumes_after(each.before.value());
  }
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

absl::StatusOr<std::vector<storage::LogRun>> BorrowEntries(const joining::Standing& own, const LogSalvage& salvage,
                                                           LendCall ask) {
  joining::LendRequest request;
  request.set_cluster_id(own.cluster_id());
  request.set_founding_id(own.founding_id());
  request.set_after(salvage.wanted_after.value());
  request.set_through(salvage.wanted_through.value());
  std::vector<storage::LogRun> runs;
  for (int count = 0; count < kRunsPerLoanMax; ++count) {
    KEEL_ASSIGN_OR_RETURN(const joining::LendResponse first, ask(request));
    KEEL_ASSIGN_OR_RETURN(storage::LogRun run, BorrowRun(request, first, ask));
    if (!run.entries.empty()) runs.push_back(std::move(run));
    if (first.resumes_after() <= request.after()) break;
    request.set_after(first.resumes_after());
  }
  return runs;
}

}  // namespace keel::server
