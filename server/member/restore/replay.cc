#include "server/member/restore/replay.h"

#include <algorithm>
#include <filesystem>
#include <memory>
#include <span>
#include <system_error>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/member/layer_list.h"
#include "server/member/restore/unfinished_migration.h"
#include "server/store/apply/applier.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/parse_command.h"
#include "server/store/apply/rollback.h"
#include "server/upkeep/archive/archiver.h"
#include "server/upkeep/archive/files.h"
#include "server/upkeep/archive/piece_reader.h"
#include "storage/snapshot/snapshot_stream.h"

namespace keel::server {
namespace {

constexpr uint64_t kReplayGroupEntries = 1024;
constexpr int64_t kReplayCompactionStep = 10000;
constexpr size_t kReplayHistoryBytes = 4u << 20;

absl::Status InArchiveFile(const archive::FileHeader& header, const absl::Status& status) {
  if (status.ok()) return status;
  return absl::Status(status.code(), absl::StrCat(archive::FileName::Of(header).ToString(), ": ", status.message()));
}

bool IsCompaction(const raft::Entry& entry) {
  command::Command command;
  return entry.type == raft::EntryType::kCommand && ParseCommand(entry.payload.view(), &command) &&
         (command.has_compaction() || IsRollback(command) || command.namespace_change().has_compaction());
}

void AddWrittenKeys(const etcdserverpb::TxnRequest& txn, std::set<std::string>* keys) {
  for (const auto* const branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& op : *branch) {
      if (op.has_request_put()) keys->insert(op.request_put().key());
      if (op.has_request_delete_range()) keys->insert(op.request_delete_range().key());
      if (op.has_request_txn()) AddWrittenKeys(op.request_txn(), keys);
    }
  }
}

// Applies entries to a state as a member does, but without answers, watches or lease expiry.
class Replayer {
 public:
  Replayer(const archive::Plan& plan, const ReplayOptions& options, storage::StateStore* store)
      : plan_(plan),
        options_(options),
        store_(*store),
        proposer_(Proposer::Create({}, 0, &Clock::Real())),
        watch_(WatchHub::Create({}, store, &Clock::Real())),
        leases_(LeaseKeeper::Create({}, raft::kNobody, &Clock::Real(), store)),
        applier_(Applier::Create({.families = &AllFamilies()}, store, proposer_.get(), watch_.get(), leases_.get())) {}

  absl::StatusOr<Replayed> Run(const archive::Position& base) {
    KEEL_RETURN_IF_ERROR(InArchiveFile(plan_.base, Verify(base)));
    replayed_.reached.time = plan_.base.first.time;
    const uint64_t first = applied();
    archive::PieceReader reader(&options_.archive_dir, plan_.pieces);
    for (const archive::FileHeader& header : plan_.pieces) {
      if (has_ended_) break;
      const absl::StatusOr<archive::Piece> piece = reader.Next();
      KEEL_RETURN_IF_ERROR(InArchiveFile(header, piece.ok() ? ReplayPiece(*piece) : piece.status()));
      KEEL_RETURN_IF_ERROR(FinishCompactions());
      if (options_.progress) options_.progress(applied() - first, plan_.last_index - first);
    }
    replayed_.reached.position = archive::PositionOf(store_);
    return replayed_;
  }

  absl::Status Run(std::span<const raft::Entry> entries) {
    KEEL_RETURN_IF_ERROR(ApplyAll(entries));
    return FinishCompactions();
  }

  absl::Status RunNotingRefusals(std::span<const raft::Entry> entries, std::set<std::string>* keys) {
    for (const raft::Entry& entry : entries) {
      KEEL_ASSIGN_OR_RETURN(const Trial trial, Try(entry));
      if (trial.is_refused) {
        if (trial.command.has_put()) keys->insert(trial.command.put().key());
        if (trial.command.has_delete_range()) keys->insert(trial.command.delete_range().key());
        AddWrittenKeys(trial.command.txn(), keys);
      }
      KEEL_RETURN_IF_ERROR(applier_->Apply(std::span(&entry, 1)));
    }
    return FinishCompactions();
  }

 private:
  struct Trial {
    command::Command command;
    int64_t revision = 0;  // It is zero if the entry is no command.
    bool is_refused = false;
  };

  uint64_t applied() const { return store_.applied().index; }

  // Otherwise the state would keep all the history that the cluster compacted.
  absl::Status FinishCompactions() {
    while (store_.HasToCompact()) KEEL_RETURN_IF_ERROR(store_.CompactStep(kReplayCompactionStep).status());
    return absl::OkStatus();
  }

  bool PassesRevision(const archive::Moment& moment) const {
    return plan_.last_revision.has_value() && moment.position.revision > *plan_.last_revision;
  }

  absl::Status ReplayPiece(const archive::Piece& piece) {
    const uint64_t before_first = piece.moments.front().position.index;
    const auto entries_through = [&](uint64_t index) {
      return std::span(piece.entries).subspan(applied() - before_first, std::min(index, plan_.last_index) - applied());
    };
    if (applied() > before_first &&
        piece.entries[applied() - before_first - 1].id.term.value() != store_.applied().term) {
      return Diverged(applied(), "the term of the entry differs");
    }
    for (auto moment = piece.moments.begin(); moment != piece.moments.end() && !has_ended_; ++moment) {
      const uint64_t index = moment->position.index;
      if (index <= applied()) continue;
      // Applies entries in groups and verifies only each group's last position, whose running hash covers the others.
      const auto next = moment + 1;
      if (next != piece.moments.end() && next->position.index > index && !PassesRevision(*next) &&
          next->position.index <= std::min(applied() + kReplayGroupEntries, plan_.last_index)) {
        continue;
      }
      const uint64_t before = applied();
      KEEL_RETURN_IF_ERROR(PassesRevision(*moment) ? ApplyWithinRevision(entries_through(index))
                                                   : ApplyAll(entries_through(index)));
      if (applied() > before) replayed_.reached.time = moment->time;
      if (applied() == index && !has_ended_) KEEL_RETURN_IF_ERROR(Verify(moment->position));
      has_ended_ = has_ended_ || applied() == plan_.last_index;
    }
    return absl::OkStatus();
  }

  absl::Status ApplyAll(std::span<const raft::Entry> entries) {
    while (!entries.empty()) {
      std::span<const raft::Entry> group = entries.first(std::min<size_t>(entries.size(), kReplayGroupEntries));
      if (options_.on_change) {
        // Ends the group before the next compaction, which could remove deletes before ReportChanges() sees them.
        group = {group.begin(), std::find_if(group.begin() + 1, group.end(), IsCompaction)};
      }
      const storage::Revision before = store_.current_revision();
      KEEL_RETURN_IF_ERROR(applier_->Apply(group));
      if (options_.on_change) KEEL_RETURN_IF_ERROR(ReportChanges(before + 1));
      entries = entries.subspan(group.size());
    }
    return absl::OkStatus();
  }

  absl::Status ApplyWithinRevision(std::span<const raft::Entry> entries) {
    for (size_t i = 0; i < entries.size(); ++i) {
      const bool copies = CopiesRevisions(entries[i]);
      if (store_.current_revision().value() == plan_.last_revision || IsCompaction(entries[i]) || copies) {
        KEEL_ASSIGN_OR_RETURN(const Trial trial, Try(entries[i]));
        has_ended_ = trial.revision > plan_.last_revision.value_or(INT64_MAX);
        if (has_ended_ && copies) {
          KEEL_ASSIGN_OR_RETURN(const raft::Entry cut, CutAfterRevision(entries[i], plan_.last_revision.value_or(0)));
          return applier_->Apply(std::span(&cut, 1));
        }
        if (has_ended_) break;
      }
      KEEL_RETURN_IF_ERROR(applier_->Apply(entries.subspan(i, 1)));
    }
    return absl::OkStatus();
  }

  // Executes the entry in a batch that is never committed.
  absl::StatusOr<Trial> Try(const raft::Entry& entry) {
    Trial trial;
    if (entry.type != raft::EntryType::kCommand || !ParseCommand(entry.payload.view(), &trial.command)) return trial;
    CommandExecutor executor({.families = &AllFamilies()}, &store_);
    storage::ApplyBatch batch = store_.BeginBatch();
    const storage::AppliedPosition position{.index = entry.id.index.value(), .term = entry.id.term.value()};
    batch.BeginEntry(position);
    ApplyResult result;
    ApplyEffects effects;
    KEEL_RETURN_IF_ERROR(
        executor.Execute(trial.command, position, CommandExecutor::Response::kUnread, &batch, &result, &effects));
    trial.revision = batch.revision().value();
    trial.is_refused = !result.status.ok();
    return trial;
  }

  absl::Status ReportChanges(storage::Revision first) {
    const storage::Revision last = store_.current_revision();
    first = std::max(first, store_.compact_revision());  // A rollback skips revisions.
    while (first <= last) {
      KEEL_ASSIGN_OR_RETURN(const auto revisions, store_.History(first, last, kReplayHistoryBytes));
      if (revisions.empty()) break;
      for (const storage::RevisionEventsPtr& revision : revisions) {
        for (const storage::Event& event : revision->events)
          options_.on_change(revision->revision.value(), event.key, event.type == storage::Event::Type::kDelete);
      }
      first = revisions.back()->revision + 1;
    }
    return absl::OkStatus();
  }

  absl::Status Verify(const archive::Position& expected) const {
    const archive::Position actual = archive::PositionOf(store_);
    if (actual == expected) return absl::OkStatus();
    return Diverged(expected.index, absl::StrCat("the replay has revision ", actual.revision, " and hash ",
                                                 archive::IdText(actual.hash), ", the cluster had revision ",
                                                 expected.revision, " and hash ", archive::IdText(expected.hash)));
  }

  static absl::Status Diverged(uint64_t index, const std::string& how) {
    return absl::DataLossError(absl::StrCat("the files do not fit together at entry ", index, ": ", how,
                                            "; restore from the files of one member with --member, after a recovery "
                                            "from those of the member that was kept"));
  }

  const archive::Plan& plan_;
  const ReplayOptions& options_;
  storage::StateStore& store_;
  const std::unique_ptr<Proposer> proposer_;
  const std::unique_ptr<WatchHub> watch_;
  const std::unique_ptr<LeaseKeeper> leases_;
  const std::unique_ptr<Applier> applier_;
  Replayed replayed_;
  bool has_ended_ = false;
};

// Returns the base's position, with the hash that the header of an encrypted file lacks.
absl::StatusOr<archive::Position> UnpackBase(const archive::Location& from, const archive::FileHeader& base,
                                             const std::string& dir) {
  KEEL_ASSIGN_OR_RETURN(const auto writer, storage::SnapshotWriter::Create(dir));
  const auto report = [&](uint64_t bytes) {
    if (from.options().progress) from.options().progress("unpacking", bytes, base.body_bytes);
  };
  uint64_t done = 0;
  const auto append = [&](std::string_view chunk) {
    report(std::exchange(done, done + chunk.size()));
    return writer->Append(chunk);
  };
  KEEL_ASSIGN_OR_RETURN(const archive::FileHeader complete, archive::ReadBody(from, base, append));
  KEEL_RETURN_IF_ERROR(writer->Finish());
  report(base.body_bytes);
  return complete.first.position;
}

}  // namespace

absl::StatusOr<Replayed> ReplayArchive(const archive::Plan& plan, const ReplayOptions& options) {
  const absl::Cleanup remove_work = [&options] {
    std::error_code ignored;
    std::filesystem::remove_all(options.work_dir, ignored);
  };
  KEEL_RETURN_IF_ERROR(storage::CreateDirs(options.work_dir));
  const std::string unpacked = absl::StrCat(options.work_dir, "/base");
  const absl::StatusOr<archive::Position> base = UnpackBase(options.archive_dir, plan.base, unpacked);
  KEEL_RETURN_IF_ERROR(InArchiveFile(plan.base, base.status()));
  KEEL_ASSIGN_OR_RETURN(const auto store, storage::StateStore::Open({.dir = absl::StrCat(options.work_dir, "/state")}));
  KEEL_RETURN_IF_ERROR(InArchiveFile(plan.base, store->Install(unpacked)));
  KEEL_ASSIGN_OR_RETURN(Replayed replayed, Replayer(plan, options, store.get()).Run(*base));
  if (!options.checkpoint_dir.empty()) KEEL_RETURN_IF_ERROR(store->Checkpoint(options.checkpoint_dir).status());
  return replayed;
}

absl::StatusOr<std::optional<Replayed>> ReplayOnward(const archive::Plan& plan, const ReplayOptions& options,
                                                     storage::StateStore* store) {
  if (plan.pieces.empty()) return std::nullopt;
  KEEL_ASSIGN_OR_RETURN(const archive::Piece piece, ReadPiece(options.archive_dir, plan.pieces.front()));
  const archive::Position own = archive::PositionOf(*store);
  const archive::Position& first = piece.moments.front().position;
  if ((own.index == first.index ? first.term : piece.entries[own.index - first.index - 1].id.term.value()) != own.term)
    return std::nullopt;
  return Replayer(plan, options, store).Run(own);
}

absl::Status ReplayEntries(std::span<const raft::Entry> entries, storage::StateStore* store,
                           std::set<std::string>* refused_keys) {
  const archive::Plan plan;
  const ReplayOptions options{.archive_dir = std::string()};
  Replayer replayer(plan, options, store);
  return refused_keys == nullptr ? replayer.Run(entries) : replayer.RunNotingRefusals(entries, refused_keys);
}

}  // namespace keel::server
