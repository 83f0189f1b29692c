#include "server/member/start/inquiry.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "server/cluster/healing/token_expiry.h"
#include "server/cluster/healing/way_out.h"
#include "server/member/joining/join_file.h"
#include "server/member/joining/join_flags.h"
#include "server/member/joining/restore_source.h"
#include "server/member/returning_member.h"
#include "server/member/start/other_paths.h"
#include "server/member/start/volume_note.h"

namespace keel::server {
namespace {

// An archive that is mounted late must count soon, but each look into a bucket costs requests.
constexpr int kRestPerArchiveLook = 100;
constexpr absl::Duration kArchiveRestMin = absl::Seconds(2);
constexpr absl::Duration kArchiveRestMax = absl::Seconds(30);

ArchiveQuestion QuestionFor(const Fellows& fellows) {
  ArchiveQuestion question{.own_directory = fellows.all().front()->directory_id()};
  if (const joining::Standing* const best = fellows.Newest(HasToken); best != nullptr) {
    question.held_index = best->last_index();
    question.held_term = best->last_term();
  }
  for (const joining::Standing* const member : fellows.all()) {
    question.directories.insert(member->directory_id());
    for (const auto& listed : member->members()) question.directories.insert(listed.directory_id());
  }
  return question;
}

// Gives the advised token its limits, unless its member runs version 0.3.
void LimitToken(WayOut* way) {
  const std::string& token = CanAcceptLoss(way->member) ? way->member.loss_token() : way->member.recovery_token();
  if (token.empty() || IsOlderVersion(way->member)) return;
  const std::string limited = FormatToken({token, way->promised_index, way->archive_lead}, absl::Now());
  for (std::string* const text : {&way->token, &way->advice}) absl::StrReplaceAll({{token, limited}}, text);
}

}  // namespace

bool Inquiry::AnnouncesRollback(const Situation& situation) const {
  if (goes_back_) return true;
  const joining::Standing& own = situation.own;
  return CanAcceptLoss(own) && own.log() != joining::Standing::SOUND &&
         (situation.flags.accept_data_loss == own.loss_token() || situation.flags.recover == own.loss_token());
}

Inquiry::Inquiry(const Config* config, const PeerTls& tls)
    : config_(*config),
      forms_empty_(MayFormEmpty(*config)),
      peer_options_{.addresses = JoinAddresses(*config).value_or(std::vector<Url>()),
                    .tls = tls.client,
                    .timeout = config->AskTimeout(),
                    .tls_advice = config->join_secret_file.empty() ? "all members need certificates of one authority"
                                                                   : "all members need the same join secret"},
      peers_(peer_options_) {}

void Inquiry::Describe(const joining::Record& record, joining::Standing* own) const {
  own->set_name(config_.name);
  own->set_recover_file(config_.recover_file);
  for (const std::string& url : UrlTexts(config_.initial_advertise_peer_urls)) own->add_peer_urls(url);
  DescribeRecord(record, own);
  const bool is_set_aside = own->has_former_data() && !(own->is_outside() && HasAdmittedState(*own));
  if (is_set_aside && CountFormerData(config_.data_dir) == 0) own->clear_former_data();
  if (own->cluster_id() != 0 && !own->has_leader())
    own->set_successor_index(FindSuccessorPath(config_, *own).value_or(VolumeNote()).applied_index);
  DescribeArchive(own);
}

void Inquiry::DescribeArchive(joining::Standing* own) const {
  absl::MutexLock lock(&mu_);
  ArchiveReach reach = archive_reach_.value_or(ArchiveReach());
  // The copy's files have the name of this directory, and their entries cannot be compared with its own by index.
  if (own->has_later_copy() && !reach.is_contested) reach = {.has_later_history = true};
  own->set_archived_index(reach.index);
  own->set_archived_term(reach.term);
  own->set_archived_write_index(reach.write_index);
  own->set_archive_has_later_history(reach.has_later_history);
  own->set_archive_has_idle_recovery(reach.has_idle_recovery);
  own->set_archive_is_contested(reach.is_contested);
  const bool restores = own->cluster_id() == 0 && !config_.restore_from.empty();
  own->set_awaits_archive((restores || !config_.archive_dir.empty()) && !has_tried_archive_);
  own->set_archive_is_unread((!archive_reach_.has_value() || !reach.has_base) &&
                             !(config_.archive_dir.empty() && config_.archive_command.empty()));
  if (own->cluster_id() != 0) return;
  own->set_archived_revision(reach.revision);
  own->set_restores(restores);
  *own->mutable_restore_source() = restore_source_;
  own->set_archive_is_in_use(!config_.archive_dir.empty() && reach.has_files && !forms_empty_);
}

void Inquiry::Complete(const joining::Record& record, absl::Time since, Situation* situation) const {
  Describe(record, &situation->own);
  const InitialIds ids = ComputeIds(config_);
  situation->record = record;
  situation->time = absl::Now();
  situation->waited = absl::FDivDuration(Clock::Real().Now() - since, absl::Milliseconds(config_.election_ms));
  situation->flags = {.joins = !config_.join.empty(),
                      .expects_cluster = config_.initial_cluster_state == InitialClusterState::kExisting,
                      .forces = config_.force_new_cluster,
                      .drills = config_.drill,
                      .recover = ReadRecoveryToken(config_),
                      .accept_data_loss = config_.accept_data_loss,
                      .cluster_id = ids.cluster_id,
                      .member_id = ids.self.value_or(0),
                      .forms_empty = forms_empty_,
                      .names_peers = !config_.join.empty() || config_.initial_cluster.size() > 1};
  StartFlags& flags = situation->flags;
  flags.place =
      absl::StrCat(flags.joins ? absl::StrJoin(config_.join, ",") : FormatInitialCluster(config_.initial_cluster), " ",
                   situation->own.peer_urls(0));
  for (std::string* const token : {&flags.recover, &flags.accept_data_loss}) {
    const TokenTerms terms = ParseToken(*token, situation->time);
    *token = terms.token;
    const bool is_loss_token = *token == situation->own.loss_token();
    if (token->empty() || (!is_loss_token && *token != situation->own.recovery_token())) continue;
    if (is_loss_token) flags.promised_index = terms.promised_index;
    if (terms.archive_lead.has_value()) flags.archive_lead = terms.archive_lead;
  }
}

Survey Inquiry::Ask(const Situation& situation, const raftpb::PeerHello* hello) {
  if (config_.drill) return {};
  const joining::Standing& own = situation.own;
  std::set<std::string> urls;
  if (!HasState(own))
    urls.insert(situation.record.former_peer_urls().begin(), situation.record.former_peer_urls().end());
  if (!situation.former_peers.empty()) {
    std::set<std::string> noted =
        absl::StrSplit(ReadVolumeNote(config_).value_or(VolumeNote()).peer_urls, ',', absl::SkipEmpty());
    urls.merge(noted);
  }
  // The member may have known these only as callers. A new process may have other flags, and does not ask them.
  if (config_.has_run) urls.insert(situation.record.stopped_for().begin(), situation.record.stopped_for().end());
  // A doubtful heir that adds members stops calling, and then is no longer doubtful.
  urls.insert(own.doubtful_heir().peer_urls().begin(), own.doubtful_heir().peer_urls().end());
  for (const auto& member : own.members()) urls.insert(member.peer_urls().begin(), member.peer_urls().end());
  for (const InitialMember& member : config_.initial_cluster) {
    for (const Url& url : member.peer_urls) urls.insert(url.ToString());
  }
  for (const std::string& url : own.peer_urls()) urls.erase(url);
  Applicant::Round round;
  round.request.set_member_id(own.member_id());
  *round.request.mutable_peer_urls() = own.peer_urls();
  round.request.set_gives_writes_up(AnnouncesRollback(situation) || situation.record.owed_rollback().id() != 0);
  if (hello != nullptr && !AwaitsAdmission(own)) round.request.set_hello(hello->SerializeAsString());
  // A peer whose host is down must not delay an ordinary restart for long.
  const bool is_ordinary = own.waits() && hello != nullptr && situation.damage.empty() && situation.waited < 1;
  const bool seeks =
      HasAdmittedState(own) && !own.is_outside() && (own.has_leader() ? own.has_recovery() : situation.waited >= 1);
  return peers_.Ask(round, urls,
                    is_ordinary && config_.join.empty() ? JoinPeers::Haste::kQuick : JoinPeers::Haste::kPatient,
                    seeks ? &own : nullptr);
}

void Inquiry::Advise(const Situation& situation, const Survey& survey) {
  std::optional<WayOut> way = FindWayOut(situation.own, survey, config_.recover_file);
  const bool gives_up = way.has_value() ? way->step != WayOut::Step::kMend : situation.flags.archive_lead.has_value();
  if (gives_up && situation.waited >= 1) LookAtArchive(QuestionFor(Fellows(situation.own, survey)), "");
  Metrics::Labels labels;
  if (way.has_value() && situation.waited >= kPatienceTimeouts) {
    const std::string set = config_.accept_data_loss.empty() ? ReadRecoveryToken(config_) : config_.accept_data_loss;
    const auto [valid, promised, lead] = ParseToken(set, absl::Now());
    const bool has_same_promise = promised == way->promised_index && lead.value_or(ArchiveLead()) == way->archive_lead;
    const char* const remark = valid.empty() ? "; the token that is set now has expired by this member's clock"
                                             : "; the token that is set now is another one";
    const bool is_in_order = set.empty() || (!valid.empty() && valid == way->token && has_same_promise);
    LimitToken(&*way);
    if (!is_in_order) way->advice += remark;
    labels = {{"member", way->member.name()},
              {"cluster", absl::StrCat(absl::Hex(situation.own.cluster_id()))},
              {"file", config_.recover_file},
              {"term", absl::StrCat(way->member.last_term())},
              {"index", absl::StrCat(way->member.last_index())},
              {"heard", way->heard},
              {"listed", way->listed},
              {"listed_at", absl::StrCat(way->listed_at)},
              {"finding", way->finding},
              {"advice", way->advice}};
    if (!way->token.empty()) labels["token"] = way->token;
    const std::optional<VolumeNote> successor = FindSuccessorPath(config_, situation.own);
    outage_log_.Say(absl::StrCat(way->finding, ". What to do: ", way->advice,
                                 successor.has_value() ? "; the latest directory here is " + successor->real_dir : "",
                                 survey.silent.empty() ? "" : "; " + survey.silent.front()));
  }
  absl::MutexLock lock(&mu_);
  advice_ = std::move(labels);
}

void Inquiry::WeighArchiveFor(Survey survey) {
  if (std::ranges::any_of(survey.answers, &joining::Standing::has_leader)) return;
  std::erase_if(survey.answers, IsFreshRestore);  // The archive knows none of their directories.
  const joining::Standing* const member = NewestList(survey);
  LookAtArchive(member != nullptr ? QuestionFor(Fellows(*member, survey)) : ArchiveQuestion(), config_.restore_from);
}

// A bucket may take long to answer, so nothing waits for it.
void Inquiry::LookAtArchive(ArchiveQuestion question, const std::string& restore_from) {
  const absl::Time began = Clock::Real().Now();
  absl::MutexLock lock(&mu_);
  // The answer to an earlier question does not count.
  if (std::exchange(archive_asked_for_, question.directories) != question.directories) has_tried_archive_ = false;
  const bool is_looking = next_archive_look_ == absl::InfiniteFuture();
  const bool has_nothing_to_read = config_.archive_dir.empty() && restore_from.empty();
  if (has_nothing_to_read || is_looking || (has_tried_archive_ && began < next_archive_look_)) return;
  question.place = config_.archive_dir;
  std::tie(question.wanted_after, question.wanted_through) = wanted_entries_;
  next_archive_look_ = absl::InfiniteFuture();
  const auto reach = std::make_shared<std::optional<ArchiveReach>>();
  const auto source = std::make_shared<joining::RestoreSource>();
  const auto look = [reach, source, question, restore_from] {
    if (!question.place.empty()) *reach = FindArchiveReach(question);
    *source = DescribeRestoreSource(restore_from);
  };
  archive_looks_.Run(look, [this, reach, source, began, asked_for = question.directories] {
    source->set_is_spent(IsSpent(config_, *source, reach->value_or(ArchiveReach())));
    const absl::Time now = Clock::Real().Now();
    absl::MutexLock report_lock(&mu_);
    archive_reach_ = *reach;
    restore_source_ = *source;
    has_tried_archive_ = asked_for == archive_asked_for_;
    next_archive_look_ = now + std::clamp(kRestPerArchiveLook * (now - began), kArchiveRestMin, kArchiveRestMax);
  });
}

std::shared_ptr<const storage::LogRun> Inquiry::TakeArchivedEntries(const LogSalvage& salvage) {
  wanted_entries_ = {salvage.wanted_after, salvage.wanted_through};
  absl::MutexLock lock(&mu_);
  return archive_reach_.has_value() ? std::exchange(archive_reach_->wanted, nullptr) : nullptr;
}

Metrics::Labels Inquiry::advice() const {
  absl::MutexLock lock(&mu_);
  return advice_;
}

void Inquiry::Rest() {
  peers_.Rest();
  absl::MutexLock lock(&mu_);
  advice_.clear();
  archive_reach_.reset();
  has_tried_archive_ = false;
  next_archive_look_ = absl::InfinitePast();
}

}  // namespace keel::server
