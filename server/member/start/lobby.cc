#include "server/member/start/lobby.h"

#include <unistd.h>
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "server/cluster/healing/entry_loan.h"
#include "server/cluster/healing/known_urls.h"
#include "server/cluster/healing/other_cluster.h"
#include "server/cluster/healing/remember.h"
#include "server/member/first_start.h"
#include "server/member/joining/first_state.h"
#include "server/member/joining/join_flags.h"
#include "server/member/joining/restore_source.h"
#include "server/member/returning_member.h"
#include "server/member/start/archived_run.h"
#include "server/member/start/found_data.h"
#include "server/member/start/inquiry.h"
#include "server/member/start/lobby_port.h"
#include "server/member/start/other_paths.h"
#include "server/member/start/pause_check.h"
#include "server/member/start/waiting_page.h"

namespace keel::server {
namespace {

constexpr absl::Duration kLobbyPauseMin = absl::Milliseconds(20);
constexpr absl::Duration kLobbyPauseMax = absl::Milliseconds(500);
constexpr absl::Duration kPauseAfterFailure = absl::Seconds(3);
// A cluster that lists a member at this address dials it every 100 ms (PeerNetworkOptions::redial_max).
constexpr absl::Duration kListenForCallers = absl::Milliseconds(250);
constexpr absl::Duration kListenOnSlowNetwork = absl::Seconds(2);
constexpr int kRestPerLook = 5;  // Looking at a large directory takes at most a sixth of the time.
// A removed member is usually stopped soon, and would leave a dead observer behind if it returned at once.
constexpr int kPeriodsBeforeObserving = 6;
constexpr char kWaitsToJoin[] = "the member is waiting to form or join a cluster";

void AddPeersOf(const joining::Standing& member, uint64_t self, std::vector<PeerAddress>* peers) {
  const auto add = [&](uint64_t id, const auto& texts) {
    std::vector<Url> urls = UsableUrls({texts.begin(), texts.end()});
    if (id != self && id != 0 && !urls.empty()) peers->push_back({.id = raft::MemberId(id), .urls = std::move(urls)});
  };
  add(member.member_id(), member.peer_urls());
  for (const auto& listed : member.members()) add(listed.id(), listed.peer_urls());
}

class Lobby {
 public:
  Lobby(Config config, storage::Keyring keys, storage::RaftLogObserver* observer, const LobbyOptions* options)
      : config_(std::move(config)),
        options_(*options),
        data_(&config_, std::move(keys), observer, &donor_),
        inquiry_(&config_, Tls()) {
    if (!config_.join.empty()) config_.initial_cluster_state = InitialClusterState::kNew;
  }

  absl::StatusOr<Bootstrapped> Run() {
    while (!outcome_.has_value()) {
      absl::Status failure = Round();
      if (failure.ok()) continue;
      if (!MayPass(failure)) return failure;
      data_.Close();
      Situation situation = Current(/*is_unreadable=*/true);
      situation.damage = std::string(failure.message());
      port_.Publish(situation.own);
      inquiry_.Advise(situation, inquiry_.Ask(situation, nullptr));
      KEEL_RETURN_IF_ERROR(Wait(situation, Decide(situation, {}).reason));
      absl::SleepFor(next_look_ - Clock::Real().Now());
    }
    return *std::move(outcome_);
  }

 private:
  using enum Decision::Step;

  PeerTls Tls() const { return options_.tls != nullptr ? options_.tls->peers() : PeerTls(); }

  // An error of the system may pass. It is waited out only for a member, since for a new one it is a mistaken setting.
  bool MayPass(const absl::Status& failure) const {
    const bool is_verdict =
        absl::IsFailedPrecondition(failure) || absl::IsInvalidArgument(failure) || absl::IsDataLoss(failure);
    const bool is_members = data_.situation().has_had_data ||
                            ::access((config_.data_dir + "/" + storage::kIdentityName).c_str(), F_OK) == 0;
    return options_.on_wait && is_members && (!is_verdict || storage::IsDeviceError(failure));
  }

  Situation Current(bool is_unreadable = false) {
    Situation situation = data_.situation();
    situation.own.set_waits(true);
    if (is_unreadable) situation.own.set_state(joining::Standing::UNREADABLE);
    archived_run_.Compare(data_.join_file().record(), data_.member(), &situation);
    inquiry_.Complete(data_.join_file().record(), began_, &situation);
    situation.own.set_archive_is_in_use(situation.is_archived);
    situation.flags.holds_force = holds_force_;
    situation.own.set_asks_to_recover(AsksToRecover(situation));
    return situation;
  }

  // Returns what peers and operators are told.
  Situation AsShown(const Situation& situation) {
    if (!is_misnamed_) return situation;
    Situation shown = Current(/*is_unreadable=*/true);
    shown.own.set_directory_of(situation.last_name);
    return shown;
  }

  absl::Status Round() {
    const absl::Time now = Clock::Real().Now();
    const bool looks = now >= next_look_;
    if (looks) {
      const absl::Status looked = data_.Look();
      next_look_ = Clock::Real().Now() + kRestPerLook * (Clock::Real().Now() - now);
      KEEL_RETURN_IF_ERROR(looked);
    }
    Situation situation = Current();
    port_.Publish(AsShown(situation).own);
    // An empty member gives no advice, but it may have done so while it awaited its volume.
    if (situation.own.cluster_id() == 0 && !inquiry_.advice().empty()) inquiry_.Rest();
    KEEL_ASSIGN_OR_RETURN(const Survey survey, AskPeers(situation));
    if (HasState(situation.own)) KEEL_RETURN_IF_ERROR(CheckFlags(config_, data_.member(), survey));
    if (Borrow(situation.own, survey)) {
      next_look_ = absl::InfinitePast();
      return absl::OkStatus();
    }
    if (!Fellows(situation.own, survey).forked().empty()) data_.SeekLastWrite();
    if (HolderOfOtherData(situation.own, survey) != nullptr) other_data_at_ = situation.waited;
    situation.other_data_at = other_data_at_;
    Decision decision = Decide(situation, survey);
    is_misnamed_ = decision.is_misnamed;
    const bool have_drained = HavePeersDrained(situation, survey);
    const bool begins_rollback =
        decision.unasked_rollback == 0U && absl::c_none_of(survey.answers, std::mem_fn(&joining::Standing::has_leader));
    inquiry_.set_goes_back(begins_rollback);
    if (!have_drained && (begins_rollback || (decision.accepts_loss && inquiry_.AnnouncesRollback(situation))))
      decision = {kWait, "waiting until the other members hold their clients back"};
    const auto remember = [&](joining::Record& record) { Remember(situation, survey, decision, &record); };
    // The member may be killed once it has said why it waits, so it stores any news first. That needs a fresh look.
    const bool has_news = !looks && HasNewsToRemember(situation, survey, decision, data_.join_file().record());
    if (decision.step == kWait && !has_news) {
      if (looks) KEEL_RETURN_IF_ERROR(data_.join_file().Update(remember));
      if (Fellows(situation.own, survey).Newest(&joining::Standing::leads) != nullptr) holds_force_ = false;
      const Situation shown = AsShown(situation);
      port_.Publish(shown.own);
      inquiry_.Advise(shown, survey);
      return Wait(shown, decision.reason);
    }
    // Nothing is done on the strength of an earlier look.
    next_look_ = absl::InfinitePast();
    if (!looks) return absl::OkStatus();
    KEEL_RETURN_IF_ERROR(data_.join_file().Update(remember));
    return CarryOut(decision, situation, survey);
  }

  // In an outage, asks the archive and each peer once for the entries that the damaged log lacks. Returns true if one
  // has lent some.
  bool Borrow(const joining::Standing& own, const Survey& survey) {
    const LogSalvage& salvage = data_.salvage();
    if (const auto archived = inquiry_.TakeArchivedEntries(salvage); archived != nullptr) {
      data_.AddBorrowed(own.member_id(), *archived);
      return true;
    }
    if (salvage.wanted_through == raft::Index()) return false;
    const Fellows fellows(own, survey);
    if (fellows.Newest(&joining::Standing::has_leader) != nullptr) return false;
    return std::ranges::any_of(fellows.all(), [&](const joining::Standing* lender) {
      const std::string question = absl::StrCat(lender->process(), "/", lender->last_index(), "/",
                                                salvage.wanted_after.value(), "/", salvage.wanted_through.value());
      if (lender == &own || lender->directory_id() == 0 || borrowed_for_[lender->member_id()] == question) return false;
      const auto runs = BorrowEntries(own, salvage, [&](const joining::LendRequest& request) {
        return inquiry_.peers().Lend(lender->process(), request);
      });
      if (!runs.ok()) return false;
      borrowed_for_[lender->member_id()] = question;
      for (const storage::LogRun& run : *runs) data_.AddBorrowed(lender->member_id(), run);
      return !runs->empty();
    });
  }

  // A peer that hears of an accepted loss admits no more requests. Those that already wait there for a leader would
  // overtake the rollback, so they must time out first.
  bool HavePeersDrained(const Situation& situation, const Survey& survey) {
    const absl::Time now = Clock::Real().Now();
    const absl::Duration request_timeout = absl::Seconds(5) + 2 * absl::Milliseconds(config_.election_ms);
    std::map<uint64_t, absl::Time> before = std::exchange(told_at_, {});
    for (const joining::Standing& other : survey.answers) {
      if (other.waits()) continue;
      if (!inquiry_.AnnouncesRollback(situation)) return false;
      told_at_.insert(*before.try_emplace(other.process(), now).first);
    }
    return std::ranges::all_of(told_at_, [&](const auto& told) { return now - told.second > request_timeout; });
  }

  absl::StatusOr<Survey> AskPeers(const Situation& situation) {
    if (situation.own.cluster_id() != 0) {
      if (situation.own.state() == joining::Standing::UNREADABLE) return inquiry_.Ask(situation, nullptr);
      return AskAsMember(situation, data_.Hello(situation.own));
    }
    if (situation.flags.joins) return Survey();  // The applicant plans its own rounds.
    if (!situation.flags.expects_cluster && config_.advertise_peer_urls_given) KEEL_RETURN_IF_ERROR(ListenForCallers());
    return inquiry_.Ask(situation, nullptr);
  }

  // Voters that start together elect a leader at once. If they are retired hosts or older copies, their cluster may be
  // calling one of them from addresses that none of them knows. So they first listen, and tell each other who calls.
  absl::StatusOr<Survey> AskAsMember(const Situation& situation, const raftpb::PeerHello& hello) {
    Survey survey = inquiry_.Ask(situation, &hello);
    const auto is_led = [&survey] { return absl::c_any_of(survey.answers, std::mem_fn(&joining::Standing::leads)); };
    // A single voter may be an older copy from before its cluster has grown.
    const bool may_be_called = !IsOnlyVoter(situation.own) || config_.advertise_peer_urls_given;
    const bool could_elect =
        HasAdmittedState(situation.own) && IsVoter(situation.own) && may_be_called && !config_.drill;
    if (!could_elect || is_led() || port_.is_open() || !options_.on_wait) return survey;
    KEEL_RETURN_IF_ERROR(port_.Open(Tls()));
    const absl::Time end = Clock::Real().Now() + std::clamp(absl::Milliseconds(config_.election_ms) / 4,
                                                            kListenForCallers, kListenOnSlowNetwork);
    for (bool is_last = false; !is_last && !is_led();) {
      absl::SleepFor(kLobbyPauseMin);
      is_last = Clock::Real().Now() >= end;
      survey = inquiry_.Ask(situation, &hello);
    }
    return survey;
  }

  absl::Status CarryOut(const Decision& decision, const Situation& situation, const Survey& survey) {
    switch (decision.step) {
      case kWait:
        break;
      case kRefuse:
        WarnOfPassedOverPath(situation.own.directory_id());
        outcome_.emplace(absl::Status(decision.code, decision.reason));
        break;
      case kRetire:
        outcome_.emplace(
            RemovedError(situation.own.cluster_id() != 0 ? situation.own.member_id() : situation.flags.member_id));
        break;
      case kMarkCopy:
        KEEL_LOG_ERROR("marked the data directory as a copy", {{"reason", decision.reason}});
        break;
      case kMarkOutdated:
        return NoteForgotten(*data_.member().data_dir, data_.join_file(), decision.reason);
      case kLeave:
        KEEL_LOG_WARN("joining anew", {{"reason", decision.reason}});
        observes_from_ = Clock::Real().Now() + kPeriodsBeforeObserving * config_.stabilization_time;
        return data_.Leave();
      case kPassOver:
        KEEL_LOG_WARN(decision.reason, {{"damage", situation.damage}});
        data_.PassOverExchange();
        break;
      case kCopyState:
        return CopyState(decision, situation, survey);
      case kTakeSeat:
        return data_.TakeSeat();
      case kApply:
        return Apply(situation);
      case kFound:
        WarnOfPassedOverArchive(NewestList(survey));
        return Found(absl::c_any_of(survey.answers, HasAdmittedState) ? NewestList(survey) : nullptr);
      case kEnter: {
        KEEL_ASSIGN_OR_RETURN(Joined joined, FindInCluster(config_, *NewestList(survey)));
        WarnOfPassedOverArchive(NewestList(survey));
        return Enter(std::move(joined), *NewestList(survey));
      }
      case kRun:
      case kRepair:
      case kRecover:
        return Open(decision, situation, survey);
    }
    return absl::OkStatus();
  }

  absl::Status Open(const Decision& decision, const Situation& situation, const Survey& survey) {
    EndWait();
    if (!decision.reason.empty()) KEEL_LOG_WARN(decision.reason, {{"damage", situation.damage}});
    WarnOfPassedOverPath(situation.own.directory_id());
    const bool loses_entries = decision.accepts_loss && situation.own.log() != joining::Standing::SOUND;
    const bool goes_back = decision.unasked_rollback.has_value();
    if (goes_back)
      gone_back_ =
          "the members have started on older copies of their data directories, or have returned from such copies";
    const Fellows fellows(situation.own, survey);
    if (const uint64_t archived = fellows.ArchivedBeyond(situation.own).index;
        decision.step == kRecover && archived != 0) {
      gone_back_ = absl::StrCat("the recovery has kept entry ", fellows.LastValidIndex(situation.own),
                                ", but the archive reaches entry ", archived);
      KEEL_LOG_WARN(gone_back_);
    } else if (decision.step == kRecover && config_.force_new_cluster && !config_.drill && !situation.has_no_peers &&
               !config_.archive_dir.empty() && situation.own.archive_is_unread()) {
      gone_back_ = "--force-new-cluster could not read the archive, which may have later writes";
      KEEL_LOG_WARN(gone_back_);
    }
    if ((decision.step == kRecover || loses_entries || goes_back) && !config_.drill) {
      KEEL_RETURN_IF_ERROR(data_.join_file().Update([&](joining::Record& record) {
        const uint64_t shared_id = decision.unasked_rollback.value_or(0);
        record.mutable_owed_rollback()->set_id(shared_id != 0 ? shared_id : Random::EntropySeed() | 1);
        record.mutable_owed_rollback()->set_is_unasked(goes_back);
        record.mutable_owed_rollback()->set_advances_revision(true);
      }));
    } else if (!told_at_.empty()) {
      // The peers hold their clients back for a rollback that will not come.
      Situation without_consent = situation;
      without_consent.flags = {};
      inquiry_.Ask(without_consent, nullptr);
    }
    KEEL_RETURN_IF_ERROR(RecallUsedRevision());
    NotePause(decision, fellows);
    KEEL_ASSIGN_OR_RETURN(Bootstrapped member, data_.Open(decision));
    member.ancestry = std::make_shared<LiveAncestry>(data_.join_file().record().ancestry());
    for (const joining::Standing* const fellow :
         decision.drops_fork && !fellows.forked().empty() ? fellows.forked() : fellows.all()) {
      if (!member.store->bootstrapped()) AddPeersOf(*fellow, member.identity.member_id, &member.peers);
    }
    if (decision.step == kRun && !decision.accepts_loss) {
      if (situation.own.voters_size() > 1) member.tenure = TenureOf(fellows);
      member.known_commit = fellows.KnownCommit();
      RecallCommit(situation.own.ancestry(), &member.initial);
    }
    return Finish(std::move(member));
  }

  // The pause only helps after an accident, so a full disk must not stop the start here.
  void NotePause(const Decision& decision, const Fellows& fellows) {
    const bool has_consent = decision.step == kRecover || decision.accepts_loss || decision.drops_fork;
    if (has_consent) {
      const auto forget = [&decision](joining::Record& record) {
        if (IsPaused(record) && !PrecedesOutages(*record.pauses().rbegin())) record.mutable_pauses()->RemoveLast();
        if (decision.drops_fork) record.clear_pauses();  // The earlier ones are of the side that is given up.
      };
      data_.join_file().Update(forget).IgnoreError();
    }
    // The flag may only have been forgotten. The pause then lasts until a start has it again.
    if (config_.archive_dir.empty() && !data_.join_file().record().has_archive_dir()) return;
    const archive::Progress progress = ReadArchiveProgress(config_);
    const absl::Time from = LastRunEnd(progress, data_.join_file().record());
    const bool begins_to_archive = !progress.sealed.has_value();
    // A member that begins to archive checks the time before the outage too, which the consent does not cover.
    if (has_consent && (!begins_to_archive || decision.drops_fork)) return;
    // A side that has served all the while has lost nothing in the pause.
    if (from == absl::UnixEpoch() || (TenureOf(fellows).since <= absl::ToUnixMicros(from) && !begins_to_archive))
      return;
    const auto note = [&](joining::Record& record) {
      const bool is_first = record.pauses().empty();
      BeginPause(from, fellows.all().front()->last_index(), &record);
      if (begins_to_archive && is_first) record.mutable_pauses(0)->set_ends_by_joining(true);
    };
    data_.join_file().Update(note).IgnoreError();
  }

  // This start replaces the note, so the file JOIN has to keep its revision until the rollback has passed that.
  absl::Status RecallUsedRevision() {
    if (!data_.join_file().record().owed_rollback().advances_revision()) return absl::OkStatus();
    const int64_t used = std::max(HighestNotedRevision(config_), archived_run_.FindHighestRevision());
    return data_.join_file().Update([used](joining::Record& record) {
      record.mutable_owed_rollback()->set_used_revision(std::max(record.owed_rollback().used_revision(), used));
    });
  }

  // The running cluster outranks the archive, so the member joins it all the same. `member` may be null.
  void WarnOfPassedOverArchive(const joining::Standing* member) {
    if (member == nullptr || AwaitsAdmission(*member)) return;
    gone_back_ = archived_run_.FindPassedOver(*member);
    if (gone_back_.empty()) return;
    KEEL_LOG_WARN(gone_back_ +
                  "; to keep those writes, restore them with `keelctl restore --history` (docs/outage.md)");
  }

  // The member does not wait, because programs start unrelated clusters at the same address, one after the other.
  void WarnOfPassedOverPath(uint64_t directory_id = 0) {
    if (config_.drill || (directory_id == 0 && HasUnspentConsent(config_))) return;
    const std::optional<std::string> other = FindPassedOverPath(config_, directory_id);
    if (!other.has_value()) return;
    gone_back_ = absl::StrCat("another data directory has served at the address of ", config_.name,
                              ", and has writes that its present one lacks; its log names the path");
    KEEL_LOG_WARN(
        "another data directory has served at this address, and has writes that this one lacks; check --data-dir",
        {{"data-dir", config_.data_dir}, {"other-data-dir", *other}});
  }

  // `member` is of the cluster if that exists already, and otherwise null.
  absl::Status Found(const joining::Standing* member) {
    WarnOfPassedOverPath();
    KEEL_ASSIGN_OR_RETURN(Bootstrapped created, data_.Create(std::nullopt));
    NoteFirstPause(member, 0, created.join_file.get());
    return Finish(std::move(created));
  }

  // `sponsor` is null if the member founds the cluster. `loaded_revision` is that of an archive which it restores.
  void NoteFirstPause(const joining::Standing* sponsor, int64_t loaded_revision, JoinFile* file) {
    const bool has_flag = !config_.restore_from.empty() || (sponsor != nullptr ? config_.form_empty : forms_empty_);
    // A late archive may show that a flag is left over, or that the cluster has begun empty without any consent.
    const bool may_object = has_flag ? config_.archive_dir != config_.restore_from && !config_.repeat_restore
                                     : sponsor == nullptr || sponsor->rollback_index() == 0;
    std::optional<EarlierClusters> earlier;
    if (may_object && (sponsor == nullptr || archived_run_.FindHighestRevision() <= 1))
      earlier = {has_flag ? FoundingFlagOf(config_) : 0, std::max<int64_t>(loaded_revision, 1)};
    const auto note = [&](joining::Record& record) {
      record.clear_pauses();  // A restore that has failed may have left one.
      if (!config_.archive_dir.empty()) BeginFirstPause(sponsor, earlier, &record);
    };
    file->Update(note).IgnoreError();
  }

  // The newcomer may be the last member that can find the one whose place it takes.
  absl::Status Enter(Joined joined, const joining::Standing& sponsor) {
    KEEL_ASSIGN_OR_RETURN(Bootstrapped member, data_.Create(std::move(joined)));
    // This only helps after an accident, so a full disk must not stop the start here.
    member.join_file->Update([&sponsor](joining::Record& record) { NoteKnownUrls(sponsor, &record); }).IgnoreError();
    NoteFirstPause(&sponsor, 0, member.join_file.get());
    return Finish(std::move(member));
  }

  absl::Status Finish(absl::StatusOr<Bootstrapped> member) {
    KEEL_RETURN_IF_ERROR(member.status());
    member->gone_back = gone_back_;
    outcome_.emplace(std::move(member));
    return absl::OkStatus();
  }

  absl::Status CopyState(const Decision& decision, const Situation& situation, const Survey& survey) {
    // Each attempt would set another state aside.
    if (has_copied_ && situation.own.state() != joining::Standing::SOUND)
      return Wait(situation, decision.reason + " again after its repair; check the disk, and restart the member");
    inquiry_.Advise(situation, survey);
    KEEL_RETURN_IF_ERROR(Wait(situation, decision.reason + "; it is copying that of a peer"));
    const std::string dir = data_.member().data_dir->incoming_dir() + "/received";
    for (const uint64_t donor : decision.donors) {
      const absl::Status received = ReceiveState(situation.own, dir, [&](const joining::CopyRequest& request) {
        return inquiry_.peers().Copy(donor, request);
      });
      if (received.ok()) {
        EndWait();
        KEEL_RETURN_IF_ERROR(data_.ReplaceState(dir));
        has_copied_ = true;
        return absl::OkStatus();
      }
      copy_log_.Say(absl::StrCat(received.message(), storage::IsNoRoom(received)
                                                         ? "; free some space, or remove the damaged state/gen-*"
                                                         : ""));
    }
    absl::SleepFor(kPauseAfterFailure);
    return absl::OkStatus();
  }

  absl::Status Apply(const Situation& situation) {
    KEEL_RETURN_IF_ERROR(data_.join_file().Update([](joining::Record& record) { record.set_is_new(true); }));
    const absl::StatusOr<uint32_t> size = ReadClusterSize(config_);
    if (!size.ok()) return Wait(situation, "the member cannot read the size of the cluster", size.status().message());
    Survey survey;
    KEEL_ASSIGN_OR_RETURN(const Applicant after, RunRound(*size, &survey));
    if (const std::optional<joining::Standing>& grant = after.grant(); grant.has_value()) {
      Joined joined{.cluster_id = grant->cluster_id(), .member_id = grant->granted_id()};
      AddPeersOf(*grant, joined.member_id, &joined.peers);
      if (after.record().promised_attempt() == 0) WarnOfPassedOverArchive(&*grant);
      if (after.record().promised_attempt() != 0 && grant->rollback_index() == 0) WarnOfPassedOverPath();
      return Enter(std::move(joined), *grant);
    }
    if (!after.founds()) {
      if (after.hurries()) return absl::OkStatus();
      if (Clock::Real().Now() >= keeps_reason_until_) return Wait(situation, after.waits_for());
      absl::SleepFor(kLobbyPauseMax);
      return absl::OkStatus();
    }

    return Form(situation, survey);
  }

  // `survey` has the members that have agreed to it.
  absl::Status Form(Situation situation, const Survey& survey) {
    config_.initial_cluster_token = absl::StrCat(Random::EntropySeed());  // The cluster id follows from it.
    data_.Close();
    const FirstData& found = situation.first_data.emplace(LookAtFirstData(config_));
    if (const Decision decision = Decide(situation, survey); decision.step != kFound) {
      KEEL_RETURN_IF_ERROR(Wait(situation, decision.reason, decision.cause));
    } else if (config_.restore_from.empty()) {
      return Found(nullptr);
    } else {
      NoteFirstPause(nullptr, found.source.archive_revision(), &data_.join_file());  // The restore keeps that record.
      const absl::Status restored = RestoreFirstState(config_, RevisionLeftInArchives(found, survey), &gone_back_);
      if (restored.ok()) return absl::OkStatus();
      KEEL_RETURN_IF_ERROR(Wait(situation, kNotRestored, restored.message()));
    }
    absl::SleepFor(kPauseAfterFailure);
    keeps_reason_until_ = Clock::Real().Now() + kPauseAfterFailure;
    port_.AbandonForming();
    return absl::OkStatus();
  }

  // Returns a copy of the applicant after the round.
  absl::StatusOr<Applicant> RunRound(uint32_t size, Survey* survey) {
    const joining::Record record = data_.join_file().record();
    const Applicant::Round round = port_.BeginRound(size, [&] {
      return Applicant({.name = config_.name,
                        .peer_urls = UrlTexts(config_.initial_advertise_peer_urls),
                        .observes_from = observes_from_,
                        .seed = Random::EntropySeed(),
                        .expects_cluster = expects_cluster_,
                        .restores = !config_.restore_from.empty(),
                        .archives = !config_.archive_dir.empty() || !config_.archive_command.empty(),
                        .former_peers = FormerPeers(config_)},
                       record);
    });
    KEEL_RETURN_IF_ERROR(ListenForCallers());
    *survey = inquiry_.peers().Ask(round, {record.former_peer_urls().begin(), record.former_peer_urls().end()});
    if (round.to.empty() && !survey->answers.empty()) inquiry_.WeighArchiveFor(*survey);
    return port_.EndRound(*survey);
  }

  // The metrics show `reason` to everybody. The log has `cause` in its place, if there is one, which may name files.
  absl::Status Wait(const Situation& situation, std::string reason, absl::string_view cause = "") {
    std::string detail(cause.empty() ? reason : cause);
    if (!situation.damage.empty()) absl::StrAppend(&detail, " (", situation.damage, ")");
    if (!cause.empty()) reason += "; its log says more";
    if (situation.own.cluster_id() == 0 && config_.form_empty &&
        (!situation.flags.forms_empty || situation.is_archived)) {
      const char* const renewal =
          situation.flags.forms_empty ? "with --repeat-restore" : "without the note that its log names";
      for (std::string* const text : {&reason, &detail})
        absl::StrAppend(text, "; its --form-empty is left over, and counts after a restart ", renewal);
    }
    if (!options_.on_wait) return absl::FailedPreconditionError(detail);
    // The certificates of --auto-tls are in the data directory. Without them the member waits with closed ports.
    if (situation.own.cluster_id() != 0 && options_.tls != nullptr) options_.tls->MakeCertificates().IgnoreError();
    KEEL_RETURN_IF_ERROR(port_.Open(Tls()));
    const bool is_new = situation.own.cluster_id() == 0 && situation.damage.empty() && situation.flags.joins;
    if (is_new) reason = absl::StrCat(kWaitsToJoin, ": ", reason);
    options_.on_wait(is_new ? absl::StrCat(kWaitsToJoin, "; its log says for what") : reason,
                     WaitingPage(situation.own, reason, inquiry_.advice(), SetAsideBytes(config_.data_dir)));
    refuses_clients_ = true;
    (is_new ? forming_log_ : waiting_log_).Say(detail);
    absl::SleepFor(std::clamp((Clock::Real().Now() - began_) / 20, kLobbyPauseMin, kLobbyPauseMax));
    return absl::OkStatus();
  }

  // From now on clients are held until the member serves, as in a start that has not had to wait.
  void EndWait() {
    if (std::exchange(refuses_clients_, false)) options_.on_wait("", "");
  }

  // The flags of an empty member may name no other one, although its cluster has grown since and is calling it.
  absl::Status ListenForCallers() {
    if (port_.is_open() || !options_.on_wait) return absl::OkStatus();
    KEEL_RETURN_IF_ERROR(port_.Open(Tls()));
    absl::SleepFor(kListenForCallers);
    return absl::OkStatus();
  }

  Config config_;
  const bool expects_cluster_ = config_.initial_cluster_state == InitialClusterState::kExisting;
  const LobbyOptions& options_;
  const absl::Time began_ = Clock::Real().Now();
  StateDonor donor_;
  FoundData data_;
  Inquiry inquiry_;
  ArchivedRun archived_run_{&config_};
  const bool forms_empty_ = MayFormEmpty(config_);  // A new directory uses the flag up.
  absl::Time next_look_ = absl::InfinitePast();
  absl::Time observes_from_ = absl::InfinitePast();
  absl::Time keeps_reason_until_ = absl::InfinitePast();  // The next agreement must not hide why a forming has failed.
  std::map<uint64_t, absl::Time> told_at_;                // By Standing.process.
  std::map<uint64_t, std::string> borrowed_for_;          // The last question that each member has answered.
  double other_data_at_ = 0;                              // As in Situation.
  std::string gone_back_;
  bool holds_force_ = options_.holds_force;  // It ends with the outage.
  bool is_misnamed_ = false;                 // As in the last Decision.
  bool has_copied_ = false;
  bool refuses_clients_ = false;
  WaitingLog forming_log_{"waiting to form or join a cluster"};
  WaitingLog waiting_log_{"the member is waiting"};
  WaitingLog copy_log_{"cannot copy the state of a peer"};
  std::optional<absl::StatusOr<Bootstrapped>> outcome_;
  LobbyPort port_{&config_, &inquiry_, &data_.join_file(), &donor_};  // It opens when the member waits or listens.
};

}  // namespace

absl::StatusOr<Bootstrapped> Bootstrap(const Config& config, storage::RaftLogObserver* observer,
                                       const LobbyOptions& options) {
  KEEL_ASSIGN_OR_RETURN(storage::Keyring keys, LoadKeys(config.encryption));
  WarnOfSpentConsent(config);
  return Lobby(config, std::move(keys), observer, &options).Run();
}

}  // namespace keel::server
