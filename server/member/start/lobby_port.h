#pragma once

#include <memory>
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/synchronization/mutex.h"
#include "proto/founding.pb.h"
#include "server/cluster/healing/entry_loan.h"
#include "server/cluster/healing/state_copy.h"
#include "server/cluster/joining/applicant.h"
#include "server/cluster/peer/peer_port.h"
#include "server/member/joining/join_file.h"
#include "server/member/start/inquiry.h"

namespace keel::server {

// The peer port of a member that has not started Raft yet. It tells callers the member's standing, lends them its state
// and its entries, and holds the applicant of an empty member, to which callers may bind it.
//
// One thread calls the methods, and another one answers the peers.
class LobbyPort {
 public:
  // The pointers must outlive it.
  LobbyPort(const Config* config, Inquiry* inquiry, JoinFile* join_file, StateDonor* donor);
  ~LobbyPort();
  LobbyPort(const LobbyPort&) = delete;
  LobbyPort& operator=(const LobbyPort&) = delete;

  // Does nothing if the port is open, if the member is a drill, or if the certificates are not there yet.
  absl::Status Open(const PeerTls& tls);
  bool is_open() const { return port_ != nullptr; }
  // Sets what callers are told. It ends the applicant, unless the directory is empty.
  void Publish(const joining::Standing& own);

  // Begins a round of the applicant, or of a new one from `make` if the last one has reached its goal.
  Applicant::Round BeginRound(uint32_t size, absl::FunctionRef<Applicant()> make);
  // These REQUIRE a call of BeginRound() since the last Publish(). EndRound() returns a copy of the applicant.
  Applicant EndRound(const Survey& survey);
  void AbandonForming();

 private:
  absl::StatusOr<joining::Standing> Answer(const joining::Request& request);
  absl::StatusOr<founding::Response> AnswerFounder(const founding::Request& request);

  const Config& config_;
  Inquiry& inquiry_;
  JoinFile& join_file_;
  StateDonor& donor_;

  absl::Mutex mu_;
  joining::Standing own_ ABSL_GUARDED_BY(mu_);
  std::unique_ptr<Applicant> applicant_ ABSL_GUARDED_BY(mu_);
  EntryLender lender_;
  RpcMethods methods_;
  std::unique_ptr<ClientIo> io_;
  std::unique_ptr<PeerPort> port_;
};

}  // namespace keel::server
