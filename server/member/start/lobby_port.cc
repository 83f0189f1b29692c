#include "server/member/start/lobby_port.h"

#include <algorithm>
#include "base/status_macros.h"

namespace keel::server {

LobbyPort::LobbyPort(const Config* config, Inquiry* inquiry, JoinFile* join_file, StateDonor* donor)
    : config_(*config),
      inquiry_(*inquiry),
      join_file_(*join_file),
      donor_(*donor),
      lender_(config->data_dir + "/log", [this] {
        absl::MutexLock lock(&mu_);
        return own_;
      }) {}

LobbyPort::~LobbyPort() {
  if (port_ != nullptr) port_->Stop();
  if (io_ != nullptr) io_->Stop();
}

absl::Status LobbyPort::Open(const PeerTls& tls) {
  if (port_ != nullptr || config_.drill ||
      (tls.server == nullptr && std::ranges::any_of(config_.listen_peer_urls, &Url::is_tls)))
    return absl::OkStatus();
  io_ = std::make_unique<ClientIo>("lobby-io");
  KEEL_RETURN_IF_ERROR(io_->status());
  inquiry_.peers().AddTo(&methods_, [this](const joining::Request& request, absl::Time,
                                           const PeerAnswer<joining::Standing>& answer) { answer(Answer(request)); });
  inquiry_.peers().NoteRaftCallers(&methods_);
  donor_.AddTo(&methods_);
  lender_.AddTo(&methods_);
  AddPeerMethod<founding::Request, founding::Response>(
      &methods_, "keel.founding.Founding", "Ask",
      [this](const founding::Request& request, absl::Time, const PeerAnswer<founding::Response>& answer) {
        answer(AnswerFounder(request));
      });
  port_ = std::make_unique<PeerPort>(
      io_.get(), PeerPort::Options{.tls = tls.server, .checks_addresses = tls.checks_addresses}, &methods_);
  KEEL_RETURN_IF_ERROR(port_->Bind(config_.listen_peer_urls));
  port_->Start();
  return absl::OkStatus();
}

void LobbyPort::Publish(const joining::Standing& own) {
  absl::MutexLock lock(&mu_);
  own_ = own;
  if (own.cluster_id() != 0 || own.state() != joining::Standing::SOUND) applicant_ = nullptr;
}

Applicant::Round LobbyPort::BeginRound(uint32_t size, absl::FunctionRef<Applicant()> make) {
  absl::MutexLock lock(&mu_);
  if (applicant_ == nullptr || applicant_->founds() || applicant_->grant().has_value())
    applicant_ = std::make_unique<Applicant>(make());
  return applicant_->Begin(size, Clock::Real().Now());
}

Applicant LobbyPort::EndRound(const Survey& survey) {
  absl::MutexLock lock(&mu_);
  applicant_->End(survey, Clock::Real().Now());
  return *applicant_;
}

void LobbyPort::AbandonForming() {
  absl::MutexLock lock(&mu_);
  applicant_->Abandon();
}

absl::StatusOr<joining::Standing> LobbyPort::Answer(const joining::Request& request) {
  absl::MutexLock lock(&mu_);
  if (own_.cluster_id() != 0 || own_.archive_is_in_use()) return own_;
  if (applicant_ == nullptr) return absl::UnavailableError("the member has no data at hand");
  joining::Standing standing = applicant_->Answer(request);
  inquiry_.DescribeArchive(&standing);
  if (own_.has_former_data()) *standing.mutable_former_data() = own_.former_data();
  KEEL_RETURN_IF_ERROR(join_file_.Update([&promise = applicant_->record()](joining::Record& saved) {
    saved.set_promised_name(promise.promised_name());
    saved.set_promised_attempt(promise.promised_attempt());
  }));
  return standing;
}

// A member that waits with data keeps empty members from founding its cluster a second time.
absl::StatusOr<founding::Response> LobbyPort::AnswerFounder(const founding::Request& request) {
  absl::MutexLock lock(&mu_);
  if (own_.cluster_id() != request.cluster_id() || own_.is_outside())
    return absl::UnavailableError("the member is starting");
  founding::Response response;
  response.set_standing(founding::Response::ADMITTED);
  response.set_member_id(own_.member_id());
  response.mutable_charter()->set_id(own_.founding_id());
  return response;
}

}  // namespace keel::server
