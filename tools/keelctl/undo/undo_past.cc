#include "tools/keelctl/undo/undo_past.h"

#include <stdlib.h>

#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/status_macros.h"
#include "server/member/restore/archive_restore.h"
#include "server/recipes/blocking_store.h"
#include "server/recipes/objects/deletion_finder.h"
#include "storage/state/state_store.h"
#include "tools/keelctl/backup/scratch_file.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/keel_calls.h"
#include "tools/keelctl/outcome.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {
namespace {

struct LastChange {
  int64_t revision = 0;          // 0 if the history has no such change.
  int64_t deleted_at = 0;        // The last revision that deleted a key.
  int64_t compact_revision = 0;  // Set if the search had to begin here.
  objects::Deletions deletions = {};
};

// Finds the last revision up to `last` for which a watch with these options has an event.
absl::StatusOr<LastChange> FindLastChange(Client& client, const objects::Selection& selection, WatchOptions options,
                                          int64_t last) {
  constexpr absl::Duration kOutageMax = absl::Seconds(15);
  const std::string& prefix = selection.common_prefix;
  objects::DeletionFinder finder(selection);
  LastChange found;
  std::unique_ptr<Watcher> watcher = client.Watch(prefix, options);
  while (options.start_revision <= last && watcher->next_revision() <= last) {
    if (Interrupt::happened()) return absl::CancelledError("interrupted");
    const absl::StatusOr<WatchResponse> response = watcher->Next(absl::Now() + absl::Milliseconds(20));
    if (absl::IsDeadlineExceeded(response.status())) {
      if (absl::Now() - watcher->connection().since > kOutageMax) return response.status();
      watcher->RequestProgress().IgnoreError();  // A watch that is catching up ignores this, so it is repeated.
    } else if (absl::IsOutOfRange(response.status())) {
      found = {.compact_revision = watcher->compact_revision()};
      finder = objects::DeletionFinder(selection);
      finder.NoteCompaction(found.compact_revision);
      options.start_revision = found.compact_revision;
      watcher = client.Watch(prefix, options);
    } else {
      KEEL_RETURN_IF_ERROR(response.status());
      for (const Event& event : response->events) {
        if (event.kv.mod_revision > last || !selection.Contains(event.kv.key)) continue;
        found.revision = event.kv.mod_revision;
        if (event.type == Event::Type::kDelete) found.deleted_at = found.revision;
        finder.Note(found.revision, event.kv.key, event.type == Event::Type::kDelete);
      }
    }
  }
  found.deletions = finder.Finish();
  return found;
}

// Asks the endpoints in turn, because each member knows only the times since its start. Returns kOutOfRange if none of
// those that answer knows.
absl::StatusOr<api::RevisionAtResponse> AskRevisionAt(Client& client, absl::Time time) {
  absl::Status failure;
  for (const std::string& endpoint : client.endpoints()) {
    absl::StatusOr<api::RevisionAtResponse> answer = CallRevisionAt(client, time, {.endpoint = endpoint});
    if (answer.ok()) return answer;
    if (absl::IsOutOfRange(answer.status()) || absl::IsUnimplemented(answer.status())) {
      failure = absl::OutOfRangeError("no member among the endpoints remembers the revision of that time");
    }
    failure.Update(answer.status());
  }
  return failure;
}

// A member's data directory in $TMPDIR, into which the archive is restored.
struct UndoWorkDir final : objects::KeyReader {
  ~UndoWorkDir() override {
    store.reset();
    Remove();
  }
  void Remove() const {
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
  }
  absl::StatusOr<Page> Read(const objects::Span& span, int64_t revision, int64_t limit) override {
    constexpr int64_t kPageKeysMax = 64;
    etcdserverpb::RangeRequest request;
    request.set_key(span.key);
    request.set_range_end(span.range_end);
    request.set_revision(revision);
    request.set_limit(std::min(limit, kPageKeysMax));
    etcdserverpb::RangeResponse response;
    KEEL_RETURN_IF_ERROR(store->View().Range(request, &response));
    return Page{server::PairsOfRange(response), response.count(), store->current_revision().value()};
  }

  std::string path;
  std::unique_ptr<storage::StateStore> store;
};

class PastFinder {
 public:
  PastFinder(Client& client, const UndoView& view, const ResponseHeader& now, UndoTarget target, std::ostream& terminal)
      : client_(client), view_(view), now_(now), target_(std::move(target)), terminal_(terminal) {}

  absl::StatusOr<UndoPast> Open() {
    if (target_.revision > now_.revision) {
      return absl::InvalidArgumentError(
          absl::StrCat("revision ", target_.revision, " is in the future; the cluster is at ", now_.revision));
    }
    absl::StatusOr<UndoPast> past = FromHistory();
    if (!absl::IsOutOfRange(past.status())) return past;
    if (!target_.archive.empty()) return FromArchive();
    return absl::OutOfRangeError(absl::StrCat(past.status().message(), "; name the cluster's archive with --archive"));
  }

 private:
  // Returns kOutOfRange if the history does not reach the target.
  absl::StatusOr<UndoPast> FromHistory() {
    std::string warning;
    if (target_.time.has_value()) {
      KEEL_ASSIGN_OR_RETURN(warning, LocateTime(*target_.time));
    } else if (target_.revision == 0) {
      KEEL_ASSIGN_OR_RETURN(warning, LocateDelete());
    }
    const int64_t revision = target_.revision;
    absl::StatusOr<objects::Cursor> cursor = objects::Cursor::Open(view_.list, target_.prefix, revision);
    if (absl::IsOutOfRange(cursor.status())) {
      return absl::OutOfRangeError(absl::StrCat("revision ", revision, " has been compacted"));
    }
    KEEL_RETURN_IF_ERROR(cursor.status());
    return UndoPast{.warning = std::move(warning), .cursor = *std::move(cursor)};
  }

  // Returns a warning if the prefix changed too close to `time` to tell on which side.
  absl::StatusOr<std::string> LocateTime(absl::Time time) {
    KEEL_ASSIGN_OR_RETURN(const api::RevisionAtResponse at, AskRevisionAt(client_, time));
    target_.revision = at.at_least();
    const WatchOptions after{.prefix = true, .start_revision = at.at_least() + 1};
    KEEL_ASSIGN_OR_RETURN(const LastChange near, FindLastChange(client_, view_.selection, after, at.at_most()));
    if (near.revision == 0) return "";
    return absl::StrCat("the changes up to revision ", near.revision,
                        " are too close to that time to place, and count as later; --to-revision is exact");
  }

  // Returns a warning if the last deletion, which may be routine, hides a larger one.
  absl::StatusOr<std::string> LocateDelete() {
    const WatchOptions deletes{.prefix = true, .start_revision = 1, .without_puts = !view_.selection.is_tree()};
    KEEL_ASSIGN_OR_RETURN(const LastChange last, FindLastChange(client_, view_.selection, deletes, now_.revision));
    if (const objects::Deletions& found = last.deletions; found.last.keys > 0) {
      std::string cut = found.CompactionWarning();
      if (!cut.empty() && !target_.archive.empty()) {
        searched_from_ = last.deleted_at;
        return absl::OutOfRangeError(cut);
      }
      target_.revision = found.last.revision - 1;
      if (found.largest.keys == found.last.keys) return cut;
      return absl::StrCat(cut, cut.empty() ? "" : "; ", "the earlier revision ", found.largest.revision, " deleted ",
                          found.largest.keys, " keys with this prefix; to get those back, use --to-revision ",
                          found.largest.revision - 1);
    }
    const std::string none = absl::StrCat("no key under ", Shown(target_.prefix), " has been deleted");
    if (last.compact_revision == 0) return absl::NotFoundError(none);
    searched_from_ = last.compact_revision;
    return absl::OutOfRangeError(absl::StrCat(none, " since the compaction at revision ", searched_from_));
  }

  absl::StatusOr<server::ArchiveRestoreOptions> ArchiveOptions() const {
    server::ArchiveRestoreOptions options;
    options.archive_dir = target_.archive;
    options.selection.history = target_.history.empty() ? server::archive::IdText(now_.cluster_id) : target_.history;
    options.member.identity_files = target_.identity_files;
    // The restored member is never started.
    KEEL_ASSIGN_OR_RETURN(options.member.initial_cluster, server::ParseInitialCluster("default=http://localhost:2380"));
    KEEL_ASSIGN_OR_RETURN(options.member.initial_advertise_peer_urls, ParseUrlList("http://localhost:2380"));
    if (target_.time.has_value()) {
      options.target = server::archive::ToTime{*target_.time};
    } else if (target_.revision != 0) {
      options.target = server::archive::ToRevision{target_.revision};
    } else {
      // An archive that ends before the history begins may lack the last deletion, and would offer an earlier one.
      KEEL_ASSIGN_OR_RETURN(const auto identities, server::archive::age::ReadIdentities(target_.identity_files));
      const server::archive::Location archive(target_.archive, {.identities = identities});
      KEEL_ASSIGN_OR_RETURN(auto planner, server::archive::Planner::Open(archive, options.selection));
      KEEL_RETURN_IF_ERROR(planner.PlanFor(server::archive::ToRevision{searched_from_}).status());
      options.target = server::ToBeforeDelete{.key = target_.prefix, .is_prefix = true, .may_be_name = false};
    }
    return options;
  }

  absl::StatusOr<UndoPast> FromArchive() {
    KEEL_ASSIGN_OR_RETURN(server::ArchiveRestoreOptions options, ArchiveOptions());
    std::string path = ScratchTemplate();
    if (mkdtemp(path.data()) == nullptr) return storage::ErrnoStatus(errno, absl::StrCat("create ", path, " (TMPDIR)"));
    const auto work = std::make_shared<UndoWorkDir>();
    work->path = path;
    options.member.data_dir = path + "/member";
    ProgressBar bar(terminal_, "replaying");
    options.progress = [&](uint64_t done, uint64_t entries) {
      bar.Show(done, entries, absl::StrCat(done, " of ", entries, " entries"));
      if (!Interrupt::happened()) return;
      // A replay cannot be cancelled, and nothing has been written to the cluster yet.
      work->Remove();
      _exit(kExitInterrupted);
    };
    KEEL_ASSIGN_OR_RETURN(const server::RestoredFromArchive restored, server::RestoreFromArchive(options));
    KEEL_ASSIGN_OR_RETURN(work->store, storage::StateStore::Open({.dir = options.member.data_dir + "/state"}));

    // The replay ends at a whole log entry, and an entry of a migration holds many revisions.
    const int64_t revision =
        target_.time.has_value() || target_.revision == 0 ? restored.member.revision : target_.revision;
    const auto list = [work, model = view_.model](const api::ObjectListRequest& page) {
      return model.List(*work, page);
    };
    KEEL_ASSIGN_OR_RETURN(objects::Cursor cursor, objects::Cursor::Open(list, target_.prefix, revision));
    return UndoPast{.is_from_archive = true, .warning = restored.warning, .cursor = std::move(cursor)};
  }

  Client& client_;
  const UndoView& view_;
  const ResponseHeader now_;
  UndoTarget target_;  // Its revision is set once it is known.
  std::ostream& terminal_;
  int64_t searched_from_ = 0;  // The history has no deletion under the prefix after this revision.
};

}  // namespace

absl::StatusOr<UndoPast> OpenUndoPast(Client& client, const UndoView& view, const ResponseHeader& now,
                                      UndoTarget target, std::ostream& terminal) {
  return PastFinder(client, view, now, std::move(target), terminal).Open();
}

}  // namespace keel::ctl
