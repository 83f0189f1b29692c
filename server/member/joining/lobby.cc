#include "server/member/joining/lobby.h"

#include <algorithm>
#include <memory>
#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "server/cluster/peer/peer_port.h"
#include "server/member/cluster_survey.h"
#include "server/member/joining/first_state.h"
#include "server/member/joining/join_flags.h"
#include "server/member/joining/waiting_log.h"
#include "server/member/returning_member.h"
#include "storage/data_files.h"

namespace keel::server {
namespace {

constexpr absl::Duration kLobbyPauseMin = absl::Milliseconds(20);
constexpr absl::Duration kLobbyPauseMax = absl::Milliseconds(500);
constexpr absl::Duration kPauseAfterFailedFounding = absl::Seconds(3);
// A removed member is usually stopped soon, and would leave a dead observer behind if it returned at once.
constexpr int kPeriodsBeforeObserving = 6;

void AddPeer(uint64_t id, const google::protobuf::RepeatedPtrField<std::string>& texts, Joined* joined) {
  std::vector<Url> urls = UsableUrls({texts.begin(), texts.end()});
  if (id != joined->member_id && !urls.empty())
    joined->peers.push_back({.id = raft::MemberId(id), .urls = std::move(urls)});
}

void AddPeersOf(const joining::Standing& member, Joined* joined) {
  AddPeer(member.member_id(), member.peer_urls(), joined);
  for (const auto& listed : member.members()) AddPeer(listed.id(), listed.peer_urls(), joined);
}

class Lobby {
 public:
  Lobby(Config* config, const PeerTls& tls, JoinFile* file, std::function<void()> on_wait)
      : config_(*config),
        file_(*file),
        on_wait_(std::move(on_wait)),
        peers_(JoinPeersOptionsOf(*config, tls)),
        port_(&io_, {.tls = tls.server, .checks_addresses = tls.checks_addresses}, &methods_) {
    peers_.AddTo(&methods_, [this](const joining::Request& request, absl::Time,
                                   const PeerAnswer<joining::Standing>& answer) { answer(Answer(request)); });
  }
  ~Lobby() {
    port_.Stop();
    io_.Stop();
  }

  // Returns nullopt if this member founds the cluster.
  absl::StatusOr<std::optional<Joined>> Run() {
    KEEL_ASSIGN_OR_RETURN(dir_, storage::DataDir::Open(config_.data_dir, config_.wal_dir));
    KEEL_RETURN_IF_ERROR(file_.Read());
    if (const auto& identity = dir_->identity(); identity.has_value() && !file_.record().leaves()) {
      KEEL_ASSIGN_OR_RETURN(std::optional<Joined> joined, Return(*identity));
      if (joined.has_value()) return joined;
      KEEL_RETURN_IF_ERROR(file_.Update([](joining::Record& record) { record.set_leaves(true); }));
    }
    Applicant::Options options{.name = config_.name,
                               .peer_urls = UrlTexts(config_.initial_advertise_peer_urls),
                               .seed = Random::EntropySeed()};
    if (file_.record().leaves()) {
      KEEL_RETURN_IF_ERROR(file_.SetDataAside());
      options.observes_from = Clock::Real().Now() + kPeriodsBeforeObserving * config_.stabilization_time;
    }
    KEEL_RETURN_IF_ERROR(CheckIsEmpty(config_));
    KEEL_RETURN_IF_ERROR(file_.Update([](joining::Record& record) { record.set_is_new(true); }));
    return Apply(std::move(options));
  }

 private:
  // Data that has lost its file MEMBER must not count as empty at the other members.
  static absl::Status CheckIsEmpty(const Config& config) {
    KEEL_RETURN_IF_ERROR(CheckFirstStart(config));
    if (!storage::Disk::Real().Open(config.data_dir + "/" + storage::kFoundingName).ok()) return absl::OkStatus();
    return absl::DataLossError(absl::StrCat(
        "data directory ", config.data_dir,
        " holds data but no file MEMBER that says whose; restore that file, or give this member an empty directory"));
  }

  absl::Status BeginToWait() {
    if (std::exchange(is_waiting_, true)) return absl::OkStatus();
    on_wait_();
    KEEL_RETURN_IF_ERROR(port_.Bind(config_.listen_peer_urls));
    port_.Start();
    return absl::OkStatus();
  }

  void Pause(const std::string& reason) {
    log_.Say(reason);
    absl::SleepFor(std::clamp((Clock::Real().Now() - began_) / 20, kLobbyPauseMin, kLobbyPauseMax));
  }

  absl::StatusOr<joining::Standing> Answer(const joining::Request& request) {
    absl::MutexLock lock(&mu_);
    if (applicant_ == nullptr) return own_;
    joining::Standing standing = applicant_->Answer(request);
    KEEL_RETURN_IF_ERROR(file_.Update([record = applicant_->record()](joining::Record& saved) { saved = record; }));
    return standing;
  }

  // Waits until a member with data may start. Returns nullopt if it has to join anew instead.
  absl::StatusOr<std::optional<Joined>> Return(const storage::MemberIdentity& identity) {
    own_.set_name(config_.name);
    own_.set_cluster_id(identity.cluster_id);
    own_.set_member_id(identity.member_id);
    for (const Url& url : config_.initial_advertise_peer_urls) own_.add_peer_urls(url.ToString());
    const bool is_outdated = IsOutdatedCopy(config_.data_dir);
    while (true) {
      const JoinSurvey survey = peers_.Ask({});
      if (is_outdated && HasLeaderElsewhere(own_, survey)) return std::nullopt;
      const StandingVerdict verdict = JudgeStanding(own_, survey, /*leaderless=*/0, /*token=*/"");
      if (!is_outdated && verdict.kind != StandingVerdict::Kind::kForeign) {
        Joined joined{.cluster_id = identity.cluster_id, .member_id = identity.member_id};
        for (const joining::Standing& other : survey.answers) {
          if (other.cluster_id() == identity.cluster_id) AddPeersOf(other, &joined);
        }
        return joined;
      }
      KEEL_RETURN_IF_ERROR(BeginToWait());
      Pause(is_outdated ? "the data directory is an older copy; the member joins anew once the others have a leader"
                        : verdict.reason);
    }
  }

  absl::StatusOr<std::optional<Joined>> Apply(Applicant::Options options) {
    {
      absl::MutexLock lock(&mu_);
      applicant_ = std::make_unique<Applicant>(std::move(options), file_.record());
    }
    KEEL_RETURN_IF_ERROR(BeginToWait());
    while (true) {
      const absl::StatusOr<uint32_t> size = ReadClusterSize(config_);
      if (!size.ok()) {
        Pause(std::string(size.status().message()));
        continue;
      }
      const Applicant after = RunRound(*size);
      if (const std::optional<joining::Standing>& grant = after.grant(); grant.has_value()) {
        Joined joined{.cluster_id = grant->cluster_id(), .member_id = grant->granted_id()};
        AddPeersOf(*grant, &joined);
        return joined;
      }
      if (after.founds()) {
        KEEL_ASSIGN_OR_RETURN(const bool is_prepared, PrepareFounding());
        if (is_prepared) return std::nullopt;
      } else if (!after.hurries()) {
        Pause(after.waits_for());
      }
    }
  }

  // Returns a copy of the applicant after the round.
  Applicant RunRound(uint32_t size) {
    absl::MutexLock lock(&mu_);
    const Applicant::Round round = applicant_->Begin(size, Clock::Real().Now());
    mu_.Unlock();
    const JoinSurvey survey = peers_.Ask(round);
    mu_.Lock();
    applicant_->End(survey, Clock::Real().Now());
    return *applicant_;
  }

  absl::StatusOr<bool> PrepareFounding() {
    config_.initial_cluster_token = absl::StrCat(Random::EntropySeed());  // The cluster id follows from it.
    dir_ = nullptr;
    const absl::Status prepared = PrepareFirstState(config_);
    if (prepared.ok()) return true;
    KEEL_ASSIGN_OR_RETURN(dir_, storage::DataDir::Open(config_.data_dir, config_.wal_dir));
    absl::SleepFor(kPauseAfterFailedFounding);
    log_.Say(std::string(prepared.message()));
    absl::MutexLock lock(&mu_);
    applicant_->Abandon();
    return false;
  }

  Config& config_;
  JoinFile& file_;
  const std::function<void()> on_wait_;
  const absl::Time began_ = Clock::Real().Now();
  WaitingLog log_{"waiting to form or join a cluster"};
  bool is_waiting_ = false;
  std::unique_ptr<storage::DataDir> dir_;  // Holds the lock.
  joining::Standing own_;                  // For a member with data. It is constant once the port is open.
  absl::Mutex mu_;
  std::unique_ptr<Applicant> applicant_ ABSL_GUARDED_BY(mu_);
  JoinPeers peers_;
  RpcMethods methods_;
  ClientIo io_{"lobby-io"};
  PeerPort port_;
};

}  // namespace

JoinPeers::Options JoinPeersOptionsOf(const Config& config, const PeerTls& tls) {
  return {.addresses = JoinAddresses(config).value_or(std::vector<Url>()),
          .tls = tls.client,
          .timeout = AskTimeout(config),
          .tls_advice = config.join_secret_file.empty() ? "all members need certificates of one authority"
                                                        : "all members need the same join secret"};
}

bool IsOutdatedCopy(const std::string& data_dir) {
  const std::optional<DamageNote> note = ReadDamageNote(data_dir).value_or(std::nullopt);
  return note.has_value() && note->kind == DamageNote::Kind::kForgotten;
}

absl::StatusOr<Bootstrapped> BootstrapByJoining(Config* config, const PeerTls& tls, JoinFile* file,
                                                storage::RaftLogObserver* observer,
                                                const std::function<void()>& on_wait) {
  config->initial_cluster_state = InitialClusterState::kNew;
  while (true) {
    KEEL_ASSIGN_OR_RETURN(const std::optional<Joined> joined, Lobby(config, tls, file, on_wait).Run());
    config->force_new_cluster = file->record().recovers();
    absl::StatusOr<Bootstrapped> member = Bootstrap(*config, observer, joined);
    if (member.ok()) {
      KEEL_RETURN_IF_ERROR(file->Update([](joining::Record& record) { record.clear_recovers(); }));
      return member;
    }
    if (IsRemovedError(member.status())) {
      KEEL_LOG_WARN("joining anew", {{"reason", "the member has been removed"}});
      KEEL_RETURN_IF_ERROR(file->Update([](joining::Record& record) { record.set_leaves(true); }));
    } else if (!IsOutdatedCopy(config->data_dir)) {
      return member;
    }
  }
}

}  // namespace keel::server
