#include "server/member/start/found_data.h"

#include <sys/stat.h>
#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "base/log.h"
#include "base/random.h"
#include "base/status_macros.h"
#include "server/cluster/membership/stored_membership.h"
#include "server/member/first_start.h"
#include "server/member/member_encryption.h"
#include "server/member/repair/peers_file.h"
#include "server/member/start/ancestry_keeper.h"
#include "server/member/start/archive_reach.h"
#include "server/member/start/earlier_starts.h"
#include "server/member/start/last_place.h"
#include "server/member/start/last_write.h"
#include "server/member/start/lost_identity.h"
#include "server/member/start/other_paths.h"
#include "server/member/start/overwritten_state.h"
#include "storage/data_files.h"
#include "storage/encryption/inventory.h"
#include "storage/log_link.h"
#include "storage/member_disk.h"
#include "storage/mount_table.h"
#include "storage/state/current_files.h"
#include "storage/state/later_state.h"
#include "storage/state/medium.h"

namespace keel::server {
namespace {

using joining::Standing;

constexpr int kLooksMax = 4;

// The result changes when a volume is mounted, or a directory is exchanged.
std::string MountsOf(const std::string& data_dir) {
  std::string mounts;
  for (const char* const name : {storage::kDirLockName, storage::kIdentityName, "state", "log"}) {
    struct stat file{};
    if (::stat((data_dir + "/" + name).c_str(), &file) == 0)
      absl::StrAppend(&mounts, name, file.st_dev, ":", file.st_ino);
  }
  return mounts;
}

// With its ids a member that cannot use its files answers its peers, which then do not recover without it.
void TakeIdsOf(const std::optional<VolumeNote>& note, Standing* own) {
  if (!note.has_value()) return;
  own->set_cluster_id(note->cluster_id);
  own->set_member_id(note->member_id);
  own->set_directory_id(note->directory_id);
}

// Data that has lost its file MEMBER must not count as empty at the other members.
absl::Status CheckIsEmpty(const Config& config) {
  KEEL_RETURN_IF_ERROR(CheckFirstStart(config));
  if (config.join.empty() || !storage::Disk::Real().Open(config.data_dir + "/" + storage::kFoundingName).ok())
    return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      "data directory ", config.data_dir,
      " holds data but no file MEMBER that says whose; restore that file, or give this member an empty directory. "
      "If no other member has the data, give this directory to `keelctl snapshot restore` (docs/outage.md)"));
}

raft::EntryId PositionOf(const storage::StateStore& store) {
  return {raft::Term(store.applied().term), raft::Index(store.applied().index)};
}

// Returns the last entry that can be read without a break. `store` may be null.
raft::EntryId ReadableEnd(const storage::RaftLog::Recovered& log, const storage::StateStore* store) {
  if (store != nullptr && log.TermAt(PositionOf(*store).index) != PositionOf(*store).term) return PositionOf(*store);
  return {log.TermAt(log.last).value_or(raft::Term()), log.last};
}

raft::Membership NewestMembership(const storage::LogRun& log, const storage::StateStore& store) {
  raft::Membership newest = FromStored(store.membership());
  for (const raft::Entry& entry : log.entries) {
    if (entry.type == raft::EntryType::kMembership)
      newest = raft::DecodeMembershipEntry(entry.payload.view())->membership;
  }
  return newest;
}

// Returns the membership with which Raft would start. `store` may be null.
raft::Membership NewestMembership(const storage::RaftLog::Recovered& log, const storage::StateStore* store) {
  if (store != nullptr) {
    const raft::EntryId applied = PositionOf(*store);
    if (log.memberships.empty() || log.last == applied.index || log.TermAt(applied.index) != applied.term)
      return FromStored(store->membership());
  }
  return log.memberships.empty() ? raft::Membership() : log.memberships.back().membership;
}

// An unsound log may have lost the record that replaced some of its entries, so then only the state counts.
joining::Ancestry AncestryOnDisk(const storage::RaftLog::Recovered& log, bool is_sound, raft::EntryId applied) {
  if (is_sound && log.TermAt(applied.index) == applied.term && !log.term_runs.empty())
    return AncestryOfLog(log.term_runs, std::clamp(log.hard_state.commit, applied.index, log.last));
  return AncestryOfLog({{{applied.index, applied.term}}}, applied.index);
}

}  // namespace

FoundData::FoundData(const Config* config, storage::Keyring keys, storage::RaftLogObserver* observer, StateDonor* donor)
    : config_(*config),
      keys_(std::move(keys)),
      observer_(observer),
      donor_(*donor),
      process_(Random::EntropySeed()),
      join_file_(std::make_shared<JoinFile>(config->data_dir)),
      member_(std::make_unique<Bootstrapped>()) {
  found_.has_had_data = config->has_run;
}

void FoundData::Close() {
  donor_.Withdraw();
  log_.reset();
  member_ = std::make_unique<Bootstrapped>();
}

absl::Status FoundData::Look() {
  // A volume that arrives during a look would pass for one that is mounted, and lacks the files.
  for (int looks = 1;; ++looks) {
    const std::string mounts = MountsOf(config_.data_dir);
    absl::Status looked = LookOnce();
    if (!looked.ok() || found_.damage.empty() || MountsOf(config_.data_dir) == mounts || looks == kLooksMax)
      return looked;
  }
}

absl::Status FoundData::LookOnce() {
  if (MountsOf(config_.data_dir) != mounts_) borrowed_.clear();
  salvage_ = {};
  has_older_state_ = false;
  // A sound state stays open, because opening it may take long, and a peer may be copying it.
  if (found_.own.state() != Standing::SOUND || MountsOf(config_.data_dir) != mounts_) Close();
  found_ = {.has_had_data = found_.has_had_data};
  const std::optional<VolumeNote> note = config_.drill ? std::nullopt : ReadVolumeNote(config_);
  absl::Status looked = LookAtFiles(note);
  if (!looked.ok() && found_.own.cluster_id() == 0 && storage::DataDir::HasIdentity(config_.data_dir).value_or(true))
    TakeIdsOf(note, &found_.own);
  return looked;
}

absl::Status FoundData::LookAtFiles(const std::optional<VolumeNote>& note) {
  KEEL_RETURN_IF_ERROR(storage::DataDir::HasIdentity(config_.data_dir).status());
  KEEL_RETURN_IF_ERROR(join_file_->Read());
  KEEL_RETURN_IF_ERROR(RestoreIdentity());
  KEEL_ASSIGN_OR_RETURN(const bool has_identity, storage::DataDir::HasIdentity(config_.data_dir));
  const bool has_vanished = found_.has_had_data && !join_file_->record().has_left() && !join_file_->record().leaves();
  if (!has_identity && (AwaitsVolume(note) || has_vanished)) return absl::OkStatus();
  if (!has_identity && config_.join.empty()) {
    found_.former_peers = FormerPeers(config_);
    return CheckIsEmpty(config_);
  }
  if (note.has_value() && AwaitsVolumeUnopened(*note)) return absl::OkStatus();
  KEEL_RETURN_IF_ERROR(OpenDir());
  if (!join_file_->record().aside_name().empty() && !config_.join.empty()) {
    KEEL_RETURN_IF_ERROR(join_file_->SetDataAside(/*is_blank=*/false));
    Close();
    KEEL_RETURN_IF_ERROR(OpenDir());
  }
  const std::optional<storage::MemberIdentity>& identity = member_->data_dir->identity();
  if (!identity.has_value()) return CheckIsEmpty(config_);

  member_->identity = *identity;
  const bool had_data = std::exchange(found_.has_had_data, true);
  found_.own.set_cluster_id(identity->cluster_id);
  found_.own.set_member_id(identity->member_id);
  found_.own.set_directory_id(identity->directory_id);
  KEEL_ASSIGN_OR_RETURN(*found_.own.mutable_ancestry(), ReadAppliedFile(config_.data_dir, *identity));
  member_->log_claim.reset();
  if (auto claim = storage::LogClaim::Take(member_->data_dir->log_dir(), identity->directory_id);
      !absl::IsNotFound(claim.status())) {
    KEEL_ASSIGN_OR_RETURN(member_->log_claim, std::move(claim));
  }
  KEEL_RETURN_IF_ERROR(CheckSharesNoFiles(config_, join_file_->record()));
  KEEL_RETURN_IF_ERROR(LookAtState());
  KEEL_RETURN_IF_ERROR(HeedNote());
  KEEL_RETURN_IF_ERROR(LookAtLog());
  if (AwaitsVolume(note)) {
    found_.has_had_data = had_data;
    return absl::OkStatus();
  }
  KEEL_RETURN_IF_ERROR(CountStartsInLog());
  found_.was_forced_since = note.has_value() && note->was_forced;
  return Describe(note);
}

// A member keeps its promises in its log. If that is on a volume of its own, it may be newer than the rest of the
// directory, and the member has then forgotten nothing.
absl::Status FoundData::CountStartsInLog() {
  if (found_.own.log() != Standing::SOUND || log_->log.facts.last <= log_->synced) return absl::OkStatus();
  storage::DataDir& dir = *member_->data_dir;
  KEEL_ASSIGN_OR_RETURN(const auto published, ReadStartsInLog(dir, log_->synced));
  uint64_t starts = 0;
  for (const command::MemberAttributes& each : published) {
    if (each.directory_id() == member_->identity.directory_id) starts = std::max(starts, each.starts());
  }
  if (starts <= member_->identity.starts) return absl::OkStatus();
  KEEL_LOG_WARN("the data directory is older than its log, which brings it up to date",
                {{"start", member_->identity.starts}, {"start-in-log", starts}});
  KEEL_RETURN_IF_ERROR(dir.CountStart(/*at_least=*/starts));
  member_->identity = *dir.identity();
  return absl::OkStatus();
}

absl::Status FoundData::RestoreIdentity() {
  std::optional<storage::MemberIdentity> identity = FindLostIdentity(config_, join_file_->record());
  if (!identity.has_value()) return absl::OkStatus();
  Close();
  KEEL_RETURN_IF_ERROR(storage::CheckKeys(config_.data_dir, keys_));
  identity->is_encrypted = !keys_.empty();
  handled_.is_repaired = true;
  return storage::DataDir::RestoreIdentity(config_.data_dir, *identity);
}

// Opening another member's directory would rewrite files of its state, and refuse or change its link to a --wal-dir.
bool FoundData::AwaitsVolumeUnopened(const VolumeNote& note) {
  const auto identity = storage::DataDir::ReadIdentity(config_.data_dir).value_or(std::nullopt);
  if (!identity.has_value() || identity->directory_id == note.directory_id) return false;
  Standing unopened;
  unopened.set_cluster_id(identity->cluster_id);
  unopened.set_directory_id(identity->directory_id);
  const FoundOnVolumes found{.own = unopened, .starts = identity->starts, .name = identity->name};
  const bool is_fellows = IsFellowsDirectory(config_, note, found);
  if (!is_fellows && storage::CheckLogLink(config_.data_dir, config_.wal_dir, identity->starts > 0).ok()) return false;
  const std::optional<WrongVolume> wrong = FindWrongVolume(config_, note, found);
  if (!wrong.has_value()) return false;
  if (config_.has_run) NoteExchange(config_, note);
  if (is_fellows) found_.own.set_directory_of(found.name);
  Await(wrong->advice, note);
  return true;
}

void FoundData::Await(std::string advice, const std::optional<VolumeNote>& note) {
  Close();  // Open files would keep the operator from unmounting the wrong volume.
  TakeIdsOf(note, &found_.own);
  found_.own.set_state(Standing::UNREADABLE);
  found_.damage = std::move(advice);
}

bool FoundData::AwaitsVolume(const std::optional<VolumeNote>& note) {
  const std::string& dir = config_.data_dir;
  Standing& own = found_.own;
  const bool is_empty = own.directory_id() == 0;
  std::optional<std::string> advice;
  if (is_empty) advice = storage::FindPendingMount({dir, dir + "/state", dir + "/log", config_.wal_dir});
  if (own.log() == Standing::MISSING) advice = storage::FindPendingMount({dir + "/log"});
  const uint64_t log_end = log_.has_value() ? log_->log.facts.last.value() : 0;
  const FoundOnVolumes found{own,
                             member_->identity.starts,
                             log_end,
                             config_.has_run,
                             member_->identity.name,
                             has_older_state_,
                             replaces_parts_,
                             member_->store != nullptr ? member_->store->beginning() : 0};
  if (note.has_value() && !advice.has_value()) {
    if (const std::optional<WrongVolume> wrong = FindWrongVolume(config_, *note, found); wrong.has_value()) {
      advice = wrong->advice;
      found_.has_exchanged_part = wrong->is_replaceable;
      if (config_.has_run) NoteExchange(config_, *note);
    }
  }
  if (note.has_value() && !advice.has_value() && is_empty && (note->has_served || !config_.join.empty()) &&
      storage::LogClaim::IsMarked(config_.wal_dir, note->directory_id) && !join_file_->record().has_left() &&
      !join_file_->record().leaves())
    advice = absl::StrCat(
        "--wal-dir has this member's log, but ", dir,
        " has no file MEMBER; mount it, or empty --wal-dir too, which gives its entries up. If no other member has "
        "them, restore with --with-log instead (docs/outage.md)");
  if (!advice.has_value() && !is_empty && HeedsOtherPaths()) {
    const std::optional<VolumeNote> last = ReadLastNoteOf(config_, own.directory_id());
    if (last.has_value()) advice = FindLaterPath(config_, *last, found, HasMissedStart(*last));
  }
  if (advice.has_value()) Await(*advice, note);
  return advice.has_value();
}

// The data of a former release opens unchanged, however often it is copied.
bool FoundData::HeedsOtherPaths() const { return !config_.drill && join_file_->record().started_at() != 0; }

absl::Status FoundData::OpenDir() {
  if (member_->data_dir != nullptr) return absl::OkStatus();
  if (!has_found_room_) KEEL_RETURN_IF_ERROR(storage::MemberDisk(config_.data_dir).CheckStart());
  has_found_room_ = true;
  KEEL_ASSIGN_OR_RETURN(member_->key_scope, UnlockDataDir(config_, keys_));
  KEEL_ASSIGN_OR_RETURN(member_->data_dir, storage::DataDir::Open(config_.data_dir, config_.wal_dir));
  mounts_ = MountsOf(config_.data_dir);
  return absl::OkStatus();
}

absl::Status FoundData::LookAtState() {
  if (member_->store != nullptr) return absl::OkStatus();
  storage::DataDir& dir = *member_->data_dir;
  KEEL_ASSIGN_OR_RETURN(const std::string repaired, dir.RepairIdentity());
  KEEL_ASSIGN_OR_RETURN(const std::string rewritten, storage::RepairCurrentFiles(dir.state_dir()));
  if (!rewritten.empty()) KEEL_LOG_WARN("rewrote a file that names the current state", {{"damage", rewritten}});
  handled_.is_repaired = handled_.is_repaired || !repaired.empty() || !rewritten.empty();
  KEEL_RETURN_IF_ERROR(BeginReencryption(dir));
  const absl::StatusOr<std::optional<std::string>> current = storage::CurrentGeneration(dir.state_dir());
  // A waiting member writes its file JOIN by name, and an open state changes files even when it is closed.
  KEEL_ASSIGN_OR_RETURN(member_->volume_pin, current.ok() && current->has_value()
                                                 ? storage::VolumePin::Take(dir.path(), {"state"})
                                                 : storage::VolumePin::Take(dir.path(), {}));
  absl::StatusOr<std::unique_ptr<storage::StateStore>> store =
      current.ok() && !current->has_value() ? absl::DataLossError(dir.state_dir() + "/CURRENT is missing")
                                            : OpenBesideLaterStates(dir);
  if (absl::IsDataLoss(store.status()) || storage::IsDeviceError(store.status())) {
    found_.own.set_state(IsAbsence(store.status().message()) ? Standing::MISSING : Standing::DAMAGED);
    found_.own.set_has_state_remains(current.ok() && current->has_value());
    AddDamage(store.status().message());
    return absl::OkStatus();
  }
  KEEL_ASSIGN_OR_RETURN(member_->store, std::move(store));
  if (!member_->store->bootstrapped() || member_->store->cluster_id() == found_.own.cluster_id())
    return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "data directory ", dir.path(), " mixes two clusters: the member belongs to ", HexId(found_.own.cluster_id()),
      ", the state to ", HexId(member_->store->cluster_id()), "; restore one of them whole"));
}

absl::Status FoundData::HeedNote() {
  const storage::StateStore* const store = member_->store.get();
  KEEL_ASSIGN_OR_RETURN(note_, ReadDamageNote(config_.data_dir));
  if (note_.has_value() && note_->kind == DamageNote::Kind::kForgotten) {
    if (IsAboutOtherCopy(*note_, member_->identity.starts, join_file_->record())) {
      note_.reset();
      return absl::OkStatus();
    }
    found_.own.set_is_outdated(true);
    AddDamage(note_->what);
    return absl::OkStatus();
  }
  if (store == nullptr) return absl::OkStatus();
  if (!store->damage().ok()) {  // A copy for a peer has met it.
    note_ = {DamageNote::Kind::kReplaceState, member_->identity.starts, std::string(store->damage().message())};
    KEEL_RETURN_IF_ERROR(WriteDamageNote(*member_->data_dir, *note_));
  }
  if (!note_.has_value() || note_->kind == DamageNote::Kind::kAbstaining) return absl::OkStatus();
  if (MayBeOver(note_->what) && store->damage().ok() && store->Scrub([](size_t) { return absl::OkStatus(); }).ok()) {
    KEEL_LOG_WARN("files that could not be read are back, and sound", {{"damage", note_->what}});
    note_.reset();
    return RemoveDamageNote(config_.data_dir);
  }
  found_.own.set_state(Standing::DOUBTFUL);
  AddDamage(note_->what);
  return absl::OkStatus();
}

absl::Status FoundData::LookAtLog() {
  storage::Disk& disk = member_->data_dir->disk();
  KEEL_ASSIGN_OR_RETURN(storage::LogDiagnosis found, storage::DiagnoseLog(disk, LogOptions()));
  const storage::RaftLog::Recovered& facts = found.log.facts;
  if (const storage::StateStore* const store = member_->store.get();
      store != nullptr &&
      (PositionOf(*store).index < facts.start.index || (!store->bootstrapped() && facts.hard_state.abstains))) {
    found_.own.set_state(Standing::MISSING);
    AddDamage(absl::StrCat("the current state is missing: ", member_->data_dir->state_dir(), " ends with entry ",
                           store->applied().index, ", and the log begins after entry ", facts.start.index.value()));
    has_older_state_ = store->bootstrapped();
    donor_.Withdraw();
    member_->store.reset();
    KEEL_ASSIGN_OR_RETURN(found, storage::DiagnoseLog(disk, LogOptions()));
  }
  // An observer never votes, so its log keeps `abstains` after a repair in case it is promoted. That is not damage.
  const bool observes =
      member_->store != nullptr &&
      NewestMembership(facts, member_->store.get()).IsObserver(raft::MemberId(found_.own.member_id()));
  const bool is_noted = note_.has_value() && note_->kind == DamageNote::Kind::kAbstaining;
  if (found.damage.has_value() && found.damage->loss != storage::LogDamage::Loss::kNothing) {
    const bool may_return = found.log.sequences.empty() || storage::IsDeviceError(found.log.damage);
    found_.own.set_log(may_return ? Standing::MISSING : Standing::DAMAGED);
    found_.has_lost_vote = found.damage->loss == storage::LogDamage::Loss::kVote;
    AddDamage(found.damage->what);
    if (found_.has_lost_vote) AddDamage("the file VOTE has no current copy of term and vote either");
  } else if (facts.hard_state.abstains && (is_noted || !observes)) {
    found_.own.set_log(Standing::DOUBTFUL);
    AddDamage(is_noted ? note_->what : DamageNote::OfUnfinishedRepair(0).what);
  }
  log_ = std::move(found);
  return absl::OkStatus();
}

absl::Status FoundData::Salvage() {
  Standing& own = found_.own;
  if (!HasState(own) || own.log() == Standing::SOUND || !log_->damage.has_value() || log_->log.sequences.empty())
    return absl::OkStatus();
  const raft::EntryId applied = PositionOf(*member_->store);
  KEEL_ASSIGN_OR_RETURN(const std::vector<storage::LogRun> runs,
                        storage::ReadLogRuns(member_->data_dir->disk(), member_->data_dir->log_dir(), applied.index));
  salvage_ = SalvageLog(applied, runs, borrowed_, MergeAncestries(join_file_->record().ancestry(), own.ancestry()));
  if (salvage_.log.last() <= ReadableEnd(log_->log.facts, member_->store.get()).index) salvage_.log = {};
  own.set_resumes_after(salvage_.resumes_after.value());
  own.set_has_borrowed(salvage_.has_borrowed);
  return absl::OkStatus();
}

absl::Status FoundData::Describe(const std::optional<VolumeNote>& note) {
  const storage::RaftLog::Recovered& log = log_->log.facts;
  storage::StateStore* const store = member_->store.get();
  Standing& own = found_.own;
  if (store != nullptr) {
    DescribeState(FactsOf(*store), &own);
    found_.is_removed = std::ranges::binary_search(store->removed_members(), own.member_id());
    if (own.state() == Standing::SOUND) donor_.Offer(store, member_->data_dir->incoming_dir());
  }
  if (config_.drill) found_.shared_address = FindSharedAddress(config_, join_file_->record(), store);
  KEEL_RETURN_IF_ERROR(Salvage());
  const bool is_salvaged = store != nullptr && !salvage_.log.entries.empty();
  const raft::Membership newest = is_salvaged ? NewestMembership(salvage_.log, *store) : NewestMembership(log, store);
  DescribeLog(log.start.index, is_salvaged ? salvage_.log.entries.back().id : ReadableEnd(log, store), newest, &own);
  *own.mutable_ancestry() = MergeAncestries(
      own.ancestry(),
      AncestryOnDisk(log, own.log() == Standing::SOUND, store != nullptr ? PositionOf(*store) : log.start));
  if (seeks_last_write_ && own.log() == Standing::SOUND)
    own.set_written_index(FindLastWrite(*member_->data_dir, raft::Index(own.last_index())).value());
  own.set_synced_index(log_->synced.value());
  own.set_spooled_index(FindSpooledIndex(config_.data_dir));
  if (own.state() != Standing::SOUND || own.log() != Standing::SOUND)
    own.set_loss_token(Incident().Token(own.directory_id()));

  KEEL_ASSIGN_OR_RETURN(const std::optional<uint64_t> founding,
                        FoundingFile::ReadId(&member_->data_dir->disk(), config_.data_dir, store,
                                             {.hard_state = log.hard_state, .last = raft::Index(own.last_index())}));
  own.set_founding_id(founding.value_or(0));
  if (!founding.has_value()) own.set_is_outside(true);
  CompareWithVolumeNote(HeedsOtherPaths() ? ReadLastNoteOf(config_, own.directory_id()) : note);
  const std::string state_dir = member_->data_dir->state_dir();
  KEEL_ASSIGN_OR_RETURN(const std::vector<storage::LaterState> later, storage::ListLaterStates(state_dir));
  CompareWithLaterStates(state_dir, later, &found_);
  // The file PEERS also knows the members that have joined since the state's last flush.
  KEEL_ASSIGN_OR_RETURN(member_->seen, ReadPeersFile(config_.data_dir));
  DescribeStarts(member_->seen, &own);
  if (own.log() != Standing::SOUND && HasState(own)) {
    own.set_unlisted_peers(std::ranges::count_if(member_->seen, [&](const PeerStart& peer) {
      return !newest.Contains(raft::MemberId(peer.member_id)) &&
             std::ranges::count(own.members(), peer.member_id, &Standing::Member::id) == 0 &&
             !std::ranges::binary_search(member_->store->removed_members(), peer.member_id);
    }));
  }
  const size_t members = HasState(own) ? own.members_size() : config_.initial_cluster.size();
  found_.has_no_peers = config_.drill || (members <= 1 && own.voters_size() <= 1 && member_->seen.empty());
  return !config_.drill && LastName() != config_.name ? DescribeNames(newest) : absl::OkStatus();
}

std::string FoundData::LastName() const {
  std::string name = join_file_->record().last_name();
  return name.empty() ? member_->identity.name : name;
}

// The state of a crashed member lacks the newest names, and only the flags name a member that has never started.
absl::Status FoundData::DescribeNames(const raft::Membership& newest) {
  found_.last_name = LastName();
  std::map<uint64_t, std::string>& names = found_.names;
  for (const Standing::Member& listed : found_.own.members()) {
    const bool is_meant = listed.name().empty() && listed.id() == ComputeIds(config_).self;
    names[listed.id()] = is_meant ? config_.name : listed.name();
  }
  if (log_->log.sequences.empty()) return absl::OkStatus();
  KEEL_ASSIGN_OR_RETURN(const auto starts,
                        ReadStartsInLog(*member_->data_dir, raft::Index(found_.own.applied_index())));
  for (const command::MemberAttributes& start : starts) names[start.member_id()] = start.name();
  if (HasState(found_.own))
    std::erase_if(names, [&newest](const auto& each) { return !newest.Contains(raft::MemberId(each.first)); });
  return absl::OkStatus();
}

// Two copies may have had the same number of starts. The time of an earlier start shows only that JOIN is old.
bool FoundData::HasMissedStart(const VolumeNote& note) const {
  const joining::Record record = join_file_->record();
  const uint64_t starts = member_->identity.starts;
  return starts < note.starts ||
         (record.start() == starts && record.started_at() != 0 && record.started_at() < note.started_at);
}

void FoundData::CompareWithVolumeNote(const std::optional<VolumeNote>& note) {
  Standing& own = found_.own;
  if (!note.has_value() || !CanVote(own) || !HasState(own) || !found_.damage.empty()) return;
  const uint64_t starts = member_->identity.starts;
  const bool lacks_entries = own.last_index() < note->applied_index || own.last_term() < note->applied_term;
  if (note->directory_id != own.directory_id()) {
    // A fresh restore has never been started.
    if (starts > 0 && note->has_served) AddDamage("another directory has run here since, according to " + note->path);
    own.set_has_missed_rollback(note->restored_revision() > member_->store->current_revision().value());
  } else if (starts <= note->starts && lacks_entries) {
    AddDamage(absl::StrCat("the log ends with entry ", own.last_index(), ", but had reached entry ",
                           note->applied_index, own.last_term() < note->applied_term ? " of a later term" : "",
                           " according to ", note->path));
  } else if (HasMissedStart(*note)) {
    AddDamage("the member has had a later start, according to " + note->path);
  }
  own.set_is_set_back(!found_.damage.empty());
  if (!own.is_set_back() || note->cluster_id != own.cluster_id()) return;
  if (note->real_dir != storage::RealDir(config_.data_dir)) AddDamage("that run was on " + note->real_dir);
  if (note->directory_id == own.directory_id()) {
    // A log that is ahead of the vote file is on a volume that has not been set back.
    const bool has_current_log = own.last_index() > own.synced_index() && !lacks_entries;
    if (!has_current_log) {
      own.set_forgotten_index(note->applied_index);
      own.set_forgotten_term(note->applied_term);
      own.set_forgotten_leader(note->applied_leader);
    }
  }
  own.set_synced_index(std::max(own.synced_index(), note->applied_index));
  for (const auto& [name, directory_id] : note->members) own.add_noted_members(name);
}

void FoundData::AddDamage(absl::string_view what) {
  absl::StrAppend(&found_.damage, found_.damage.empty() ? "" : "; ", what);
}

// An incident keeps its token from one start to the next, unless more damage is found.
DamageNote FoundData::Incident() const {
  const bool is_known = note_.has_value() && note_->what == found_.damage;
  return {.start = is_known ? note_->start : member_->identity.starts, .what = found_.damage};
}

raftpb::PeerHello FoundData::Hello(const Standing& own) const {
  // A member that knows of its damage is judged only by its directory and its count of starts.
  const bool knows_of_loss = (!found_.damage.empty() && !own.is_set_back()) || log_->log.facts.hard_state.abstains;
  const uint64_t term =
      knows_of_loss ? raft::kTermMax : std::max(log_->log.facts.hard_state.term.value(), own.last_term());
  return PeerIdentity({.cluster_id = own.cluster_id(),
                       .id = raft::MemberId(own.member_id()),
                       .directory = {.id = own.directory_id(), .starts = member_->identity.starts + 1},
                       .process = process_,
                       .recovered = {raft::Term(term), raft::Index(own.last_index())},
                       .beginning = own.founding_id(),
                       .ancestry = std::make_shared<LiveAncestry>(own.ancestry()),
                       .earlier_processes = EarlierProcesses(join_file_->record())})
      .HelloTo(raft::kNobody);
}

absl::Status FoundData::ReplaceState(const std::string& checkpoint) {
  donor_.Withdraw();
  member_->store.reset();
  KEEL_RETURN_IF_ERROR(storage::ReplaceState(member_->data_dir->state_dir(), checkpoint));
  handled_.is_repaired = handled_.has_new_state = true;
  LogRepair(config_.data_dir, found_.damage);
  return RemoveDamageNote(config_.data_dir);
}

absl::Status FoundData::Leave() {
  donor_.Withdraw();
  member_->store.reset();
  KEEL_RETURN_IF_ERROR(join_file_->SetDataAside(/*is_blank=*/found_.damage.empty() && found_.own.last_index() == 0));
  Close();
  return absl::OkStatus();
}

absl::Status FoundData::TakeSeat() {
  KEEL_CHECK(config_.drill);
  const std::vector<storage::MemberRecord> members = member_->store->members();
  const auto seat = std::ranges::find_if(members, [this](const storage::MemberRecord& member) {
    return member.id != found_.own.member_id() && std::ranges::count(found_.own.voters(), member.id) > 0;
  });
  if (seat == members.end()) return RemovedError(found_.own.member_id());
  storage::MemberIdentity identity = member_->identity;
  identity.member_id = seat->id;
  identity.starts = std::max(identity.starts, seat->directory.starts);
  if (seat->directory.id != 0) identity.directory_id = seat->directory.id;
  Close();
  for (const char* const name : {storage::kIdentityName, storage::kIdentityCopyName})
    KEEL_RETURN_IF_ERROR(storage::RemoveFile(storage::Disk::Real(), config_.data_dir + "/" + name));
  KEEL_RETURN_IF_ERROR(storage::LogClaim::Mark(config_.data_dir + "/log", identity.directory_id));
  return storage::DataDir::RestoreIdentity(config_.data_dir, identity);
}

absl::StatusOr<Bootstrapped> FoundData::Create(std::optional<Joined> joined) {
  KEEL_RETURN_IF_ERROR(OpenDir());
  if (storage::DataDir::HasIdentity(config_.data_dir).value_or(true))
    return absl::UnavailableError(absl::StrCat("a member has just appeared in data directory ", config_.data_dir));
  KEEL_RETURN_IF_ERROR(StartFirstTime(config_, std::move(joined), member_.get()));
  member_->identity = *member_->data_dir->identity();
  KEEL_RETURN_IF_ERROR(storage::LogClaim::Mark(member_->data_dir->log_dir(), member_->identity.directory_id));
  return Open({});
}

storage::RaftLogOptions FoundData::LogOptions() const {
  storage::RaftLogOptions options = LogOptionsOf(config_, *member_->data_dir, observer_);
  options.vote_path = member_->data_dir->path() + "/" + storage::kVoteName;
  options.starts = member_->identity.starts;
  if (member_->store != nullptr) options.applied = PositionOf(*member_->store);
  return options;
}

absl::StatusOr<Bootstrapped> FoundData::Open(const Decision& decision) {
  donor_.Withdraw();
  storage::DataDir& dir = *member_->data_dir;
  member_->process = process_;
  member_->join_file = join_file_;
  member_->damage = handled_;
  member_->damage.is_accepted = decision.accepts_loss;
  member_->damage.keeps_damaged_state = decision.accepts_loss && found_.own.state() == Standing::DOUBTFUL;
  member_->is_forced = decision.step == Decision::Step::kRecover;
  if (member_->damage.keeps_damaged_state && !member_->store->damage().ok()) {
    // The look's own scrub has met the damage, which would keep the member from being ready.
    member_->store.reset();
    KEEL_ASSIGN_OR_RETURN(member_->store, OpenStore(dir));
  }
  if (decision.drops_fork) {
    AddDamage(decision.reason);
    member_->damage.has_dropped_fork = true;
    member_->seen.clear();  // The peers have forgotten those starts.
    KEEL_RETURN_IF_ERROR(WritePeersFile(dir.path(), {}));
  }
  if (decision.drops_fork || (decision.step == Decision::Step::kRepair && found_.own.state() != Standing::SOUND)) {
    member_->store.reset();
    log_.reset();
    salvage_ = {};
    KEEL_RETURN_IF_ERROR(storage::SetStateAside(dir.state_dir()));
    KEEL_ASSIGN_OR_RETURN(member_->store, OpenStore(dir));
  }
  if (member_->identity.starts == 0 && !join_file_->record().has_owed_rollback() && !config_.drill &&
      member_->store->current_revision().value() > 1) {
    KEEL_LOG_WARN(
        "this restore has kept the sessions, as --keep-leases and a keelctl before 0.4 do; stop the clients that have "
        "taken a lock since the backup");
  }
  KEEL_RETURN_IF_ERROR(OpenLog(decision));
  KEEL_RETURN_IF_ERROR(storage::UnmarkLaterStates(dir.state_dir()));
  KEEL_RETURN_IF_ERROR(FinishBootstrap(config_, LogOptions(), member_.get()));
  const int64_t now = std::max(absl::ToUnixMicros(absl::Now()), join_file_->record().started_at() + 1);
  // These fields only help after an accident, so a full disk must not stop the start here.
  join_file_
      ->Update([&](joining::Record& record) {
        record.set_started_at(now);
        RepeatIdentity(member_->identity, &record);
        NoteStart(member_->identity, process_, *member_->store, &record);
        NotePlace(config_, &record);
        if ((record.has_archive_dir() && config_.archive_dir.empty()) || DirectoryOfRemovedNote(config_) != 0)
          record.set_start_without_evidence(record.start());
        record.set_has_archive_dir(!config_.archive_dir.empty());
      })
      .IgnoreError();
  if (!config_.drill)
    NoteVolumes(config_, member_->identity, *member_->store, join_file_->record(),
                member_->founding->record().admitted());
  if (!member_->damage.doubt.has_value()) KEEL_RETURN_IF_ERROR(RemoveDamageNote(dir.path()));
  return std::move(*member_);
}

absl::Status FoundData::OpenLog(const Decision& decision) {
  storage::DataDir& dir = *member_->data_dir;
  const bool may_lose = decision.step == Decision::Step::kRepair || decision.accepts_loss;
  if (may_lose || found_.own.log() == Standing::DOUBTFUL) {
    // An accepted loss of the state keeps its own note until the start is complete.
    if (!decision.accepts_loss || found_.own.state() == Standing::SOUND)
      KEEL_RETURN_IF_ERROR(WriteDamageNote(dir, Incident()));
    if (!decision.accepts_loss) member_->damage.doubt = Incident();
  }
  if (member_->log_claim == nullptr) {
    KEEL_RETURN_IF_ERROR(storage::CreateDirs(config_.wal_dir.empty() ? dir.log_dir() : config_.wal_dir));
    KEEL_ASSIGN_OR_RETURN(member_->log_claim, storage::LogClaim::Take(dir.log_dir(), member_->identity.directory_id));
  }
  KEEL_RETURN_IF_ERROR(storage::VolumePin::Check(dir.path()));  // The open state must be on the volume that is pinned.
  KEEL_ASSIGN_OR_RETURN(member_->volume_pin, storage::VolumePin::Take(dir.path(), {"log", "state"}));
  KEEL_RETURN_IF_ERROR(storage::LogClaim::Mark(dir.log_dir(), member_->identity.directory_id));

  storage::RaftLogOptions options = LogOptions();
  options.salvaged = std::exchange(salvage_, {}).log.entries;
  if (!options.salvaged.empty())
    KEEL_LOG_INFO("keeping the entries behind the damage", {{"last-index", found_.own.last_index()}});
  options.on_damage = [&](const storage::LogDamage& damage) {
    if (damage.loss != storage::LogDamage::Loss::kNothing)
      return may_lose ? absl::OkStatus() : absl::DataLossError(damage.what);
    KEEL_LOG_WARN("setting damaged log segments aside; the state holds all their entries", {{"damage", damage.what}});
    member_->damage.is_repaired = true;
    return absl::OkStatus();
  };
  // A volume may have arrived since the last look, so only a sound log is not read again.
  KEEL_ASSIGN_OR_RETURN(member_->log, log_.has_value() && !may_lose
                                          ? storage::OpenDiagnosedLog(options, *std::move(log_))
                                          : storage::RaftLog::Open(options));
  raft::HardState hard_state = member_->log->recovered().hard_state;
  if (!hard_state.abstains || !(decision.accepts_loss || member_->is_forced)) return absl::OkStatus();
  // Peers take a shorter log in the same term for an older copy.
  hard_state = {.term = hard_state.term + 1, .commit = hard_state.commit};
  KEEL_RETURN_IF_ERROR(member_->log->Append({.hard_state = hard_state}));
  member_->log.reset();
  KEEL_ASSIGN_OR_RETURN(member_->log, storage::RaftLog::Open(LogOptions()));
  return absl::OkStatus();
}

}  // namespace keel::server
