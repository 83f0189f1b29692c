#include <signal.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "server/recipes/objects/change_writer.h"
#include "tools/keelctl/backup/age_flags.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/confirm.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/progress_bar.h"
#include "tools/keelctl/target_time.h"
#include "tools/keelctl/undo/undo_preview.h"

namespace keel::ctl {
namespace {

struct UndoFlags {
  std::string root;  // It stands before the path of a node.
  UndoTarget target;
  UndoPreviewOptions preview;
  std::string time;
  std::string revision;
  const CLI::Option* to_time = nullptr;
  const CLI::Option* to_revision = nullptr;
  bool before_delete = false;
  bool dry_run = false;
  bool yes = false;
};

Outcome ResolveUndoTarget(const UndoFlags& flags, UndoTarget* target) {
  // An unset shell variable must not select every key.
  if (target->prefix.empty()) return Outcome::BadArguments("the prefix is empty");
  if (!flags.root.empty() && !target->prefix.starts_with('/'))
    return Outcome::BadArguments("a path begins with a slash");
  target->prefix.insert(0, flags.root);
  if (flags.preview.shown_keys < 0) return Outcome::BadArguments("--show must not be negative");
  if (flags.to_time->count() + flags.to_revision->count() + (flags.before_delete ? 1 : 0) != 1) {
    return Outcome::BadArguments("name one of --to-time, --to-revision and --before-delete");
  }
  if (flags.to_revision->count() > 0 &&
      (!absl::SimpleAtoi(flags.revision, &target->revision) || target->revision < 1)) {
    return Outcome::BadArguments(absl::StrCat("--to-revision: '", flags.revision, "' is no number from 1 on"));
  }
  if (flags.to_time->count() == 0) return Outcome::Ok();
  target->time = ParseTargetTime(flags.time);
  if (target->time.has_value()) return Outcome::Ok();
  return Outcome::BadArguments(
      absl::StrCat("--to-time: '", flags.time, "' is no time with a zone; write it as 2026-03-01T12:00:04Z"));
}

Outcome ConfirmUndo(Context& context, int64_t keys) {
  return Outcome::Of(Confirm(context, absl::StrCat("Change ", keys, keys == 1 ? " key?" : " keys?")));
}

Outcome UndoFailure(const absl::Status& status) {
  return Outcome::Of(status, Interrupt::happened() ? kExitInterrupted : kExitError);
}

absl::StatusOr<UndoView> OpenUndoView(ClusterObjects& cluster, const std::string& prefix) {
  api::ObjectListRequest probe;
  probe.set_prefix(prefix);
  UndoView view{.model = server::ObjectModel(), .selection = {}, .list = cluster.lister()};
  KEEL_ASSIGN_OR_RETURN(view.selection, view.model.Select(prefix));
  absl::Status status = view.list(probe).status();
  if (status.ok()) return view;
  if (!absl::IsUnimplemented(status) || !view.model.PrivatePrefixOf(prefix).empty()) return status;
  view.list = [&cluster, model = view.model](const api::ObjectListRequest& page) { return model.List(cluster, page); };
  view.writes_only_keys = true;
  return view;
}

absl::Status CheckIsPlain(const api::ObjectChange& change) {
  if (!change.is_whole()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat(Shown(objects::NameOf(change.object())),
                   " has more than a value, such as Consul's flags, which only a member of Keel 0.4 or newer can undo; "
                   "nothing was changed. Use the endpoint of such a member, or a prefix without that key"));
}

absl::Status WritePlan(UndoPlan& plan, objects::ChangeWriter& writer, std::ostream& terminal) {
  ProgressBar bar(terminal, "undoing");
  const auto report = [&](const absl::Status& status) {
    const int64_t done = writer.written() + writer.conflicts();
    if (done > 0) bar.Show(done, plan.size(), absl::StrCat(done, " of ", plan.size(), " keys"));
    if (status.ok()) return status;
    return absl::Status(status.code(), absl::StrCat(Shown(objects::NameOf(writer.failed())), ": ", ErrorText(status)));
  };
  KEEL_RETURN_IF_ERROR(plan.ForEach([&](api::ObjectChange change) {
    return Interrupt::happened() ? absl::CancelledError("interrupted") : report(writer.Add(std::move(change)));
  }));
  return report(writer.Flush());
}

Outcome WriteUndo(Context& context, ClusterObjects& cluster, const UndoView& view, UndoPlan& plan, int64_t revision) {
  const auto on_conflict = [&context](const api::Object& object, bool has_lease_ended) {
    const char* why = has_lease_ended ? "its lease ended after the preview" : "it changed after the preview";
    if (object.depth() > 0)
      why = "it changed after the preview, is of another kind, lacks its parent, or has children that stay";
    context.err << "left alone " << Shown(objects::NameOf(object)) << ": " << why << "\n";
  };
  objects::ChangeWriter writer(&cluster, view.list, cluster.writer(), on_conflict);
  const absl::Status status = WritePlan(plan, writer, context.err.raw());
  context.out << "changed " << writer.written() << " of " << plan.size() << " keys\n";
  if (status.ok() && writer.conflicts() == 0) return Outcome::Ok();
  Outcome outcome = status.ok() ? Outcome{kExitError, "some keys were left alone"} : UndoFailure(status);
  absl::StrAppend(&outcome.message, "; to go on, run the command again with --to-revision ", revision);
  return outcome;
}

Outcome RunUndo(Context& context, const UndoFlags& flags) {
  UndoTarget target = flags.target;
  if (Outcome refused = ResolveUndoTarget(flags, &target); refused.code != kExitOk) return refused;
  const auto connected = context.client();
  if (!connected.ok()) return Outcome::Of(connected.status(), kExitBadConnection);
  Client& client = **connected;
  const auto now = client.kv().Get(target.prefix, {.prefix = true, .count_only = true});
  if (!now.ok()) return Outcome::Of(now.status());
  ClusterObjects cluster(client);
  const absl::StatusOr<UndoView> view = OpenUndoView(cluster, target.prefix);
  if (!view.ok()) return Outcome::Of(view.status());
  if (!view->selection.warning.empty()) context.err << "Warning: " << view->selection.warning << "\n";
  // A replay of the archive would log old alarms and membership changes as if they happened now.
  if (!context.flags.debug) ConfigureLog({.level = LogLevel::kError}).IgnoreError();
  Interrupt::Install();

  absl::StatusOr<UndoPast> past = OpenUndoPast(client, *view, now->header, target, context.err.raw());
  if (!past.ok()) return UndoFailure(past.status());
  const int64_t revision = past->cursor.revision();
  if (!past->warning.empty()) context.err << "Warning: " << past->warning << "\n";
  context.out << Shown(flags.target.prefix) << " at revision " << revision << ", from the "
              << (past->is_from_archive ? "archive" : "history") << ":\n";
  absl::StatusOr<objects::Cursor> present = objects::Cursor::Open(view->list, target.prefix, 0);
  if (!present.ok()) return UndoFailure(present.status());
  absl::StatusOr<UndoPlan> plan = PreviewUndo(cluster, view->selection, std::move(past->cursor), *std::move(present),
                                              flags.preview, context.out, context.err.raw());
  if (!plan.ok()) return UndoFailure(plan.status());
  if (view->writes_only_keys) {
    if (const absl::Status plain = plan->ForEach(CheckIsPlain); !plain.ok()) return UndoFailure(plain);
  }
  if (plan->size() == 0 || flags.dry_run) {
    context.out << "nothing was changed\n";
    return Outcome::Ok();
  }
  if (!flags.yes) {
    if (Outcome refused = ConfirmUndo(context, plan->size()); refused.code != kExitOk) return refused;
  }
  return WriteUndo(context, cluster, *view, *plan, revision);
}

}  // namespace

void AddUndoCommand(CLI::App& app, Context& context, Outcome& outcome, const std::string& root) {
  const auto flags = std::make_shared<UndoFlags>();
  flags->root = root;
  const char* const help = root.empty() ? "bring back the keys under a prefix as they were at an earlier moment"
                                        : "bring back a node and its descendants as they were at an earlier moment";
  CLI::App* const command = AddCommand(app, "undo", help, Formats::kIgnored, context, outcome,
                                       [&context, flags] { return RunUndo(context, *flags); });
  command
      ->add_option(root.empty() ? "prefix" : "path", flags->target.prefix,
                   root.empty() ? "the beginning of the keys" : "the node")
      ->required();
  flags->to_time = command->add_option("--to-time", flags->time, "as they were at this time, with its zone");
  flags->to_revision = command->add_option("--to-revision", flags->revision, "as they were at this revision");
  command->add_flag("--before-delete", flags->before_delete, "as they were before the last deletion under the prefix");
  UndoPreviewOptions& rules = flags->preview;
  command->add_flag("--overwrite", rules.overwrite, "also reset the keys that have been changed since");
  command->add_flag("--delete-new", rules.delete_new, "also delete the keys that have been created since");
  command->add_flag("--drop-ended-leases", rules.drop_ended_leases,
                    "also restore the keys whose lease has ended, without a lease");
  command->add_option("--archive", flags->target.archive, "the archive to read if the history has been compacted");
  AddIdentityFlag(command, &flags->target.identity_files);
  command->add_option("--history", flags->target.history, "the id of a history, as `archive status` shows it");
  command->add_option("--show", flags->preview.shown_keys, "how many keys of each kind to list; 0: all")
      ->capture_default_str();
  command->add_flag("--dry-run", flags->dry_run, "only show the difference");
  command->add_flag("-y,--yes", flags->yes, "do not ask");
}

}  // namespace keel::ctl
