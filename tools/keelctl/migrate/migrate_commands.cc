#include <algorithm>
#include <limits>
#include <memory>
#include <string>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "tools/keelctl/access/password_prompt.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/migrate/migrate_cutover.h"
#include "tools/keelctl/migrate/migrate_follower.h"

namespace keel::ctl {
namespace {

struct MigrateFlags {
  std::string from;
  RawTlsFlags tls;
  std::string user;
  std::string password;
  std::string max_pause = "10s";
};

using MigrateBody = Outcome (*)(Context&, const MigrateFlags&, MigrationEnds&);

// Checks that both clusters answer, and that they belong to the same migration.
absl::Status CheckMigrationEnds(MigrationEnds& ends) {
  KEEL_RETURN_IF_ERROR(ends.keel.Refresh());
  KEEL_ASSIGN_OR_RETURN(const ResponseHeader head, ends.etcd.Head());
  KEEL_RETURN_IF_ERROR(ends.etcd.HasAccounts().status());  // Only root may ask this.
  ends.source_cluster_id = head.cluster_id;
  if (head.cluster_id == ends.keel.status().header().cluster_id()) {
    return absl::InvalidArgumentError("--from and --endpoints name the same cluster");
  }
  const api::MigrationState& state = ends.keel.state();
  if (state.phase() == api::MigrationState::NONE || state.source_cluster_id() == head.cluster_id) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat("--from names cluster ", absl::Hex(head.cluster_id),
                                                 ", but Keel is a copy of cluster ",
                                                 absl::Hex(state.source_cluster_id())));
}

Outcome RunMigrate(Context& context, const MigrateFlags& flags, MigrateBody body) {
  ClientOptions from = context.flags.client_options();
  from.endpoints = flags.tls.Endpoints(flags.from);
  from.tls = flags.tls.options();
  from.user = flags.user;
  from.password = flags.password;
  from.token.clear();
  from.read_from = ReadFrom::kAny;
  from.min_revision = 0;
  if (from.endpoints.empty()) return Outcome::BadArguments("--from names no endpoint");
  if (auto read = CompleteLogin(&from.user, &from.password, context.in, context.err); !read.ok()) {
    return Outcome::Of(read);
  }
  // Keel takes over etcd's users with the first step.
  if (context.flags.user.empty() && context.flags.token.empty()) {
    context.flags.user = from.user;
    context.flags.password = from.password;
  }
  context.flags.request_bytes_max = std::numeric_limits<int>::max();  // The members' own limit applies.
  const auto etcd = Client::Create(from);
  if (!etcd.ok()) return Outcome::Of(etcd.status(), kExitBadConnection);
  const auto keel = context.client();
  if (!keel.ok()) return Outcome::Of(keel.status(), kExitBadConnection);

  MigrationEnds ends(**etcd, **keel, context.err, context.err.raw());
  if (const absl::Status checked = CheckMigrationEnds(ends); !checked.ok()) return Outcome::Of(checked);
  Interrupt::Install();
  ends.retry.set_patience(3 * context.flags.command_timeout);
  return body(context, flags, ends);
}

Outcome StartMigration(Context& context, const MigrateFlags&, MigrationEnds& ends) {
  ends.retry.set_patience(absl::InfiniteDuration());
  absl::Status status = FollowUntilOpen(ends);
  if (status.ok()) {
    context.out << "Keel is open since revision " << ends.keel.state().complete_revision() << "\n" << std::flush;
    status = RelayLeases(ends);
  }
  if (Interrupt::happened()) return {kExitInterrupted, "interrupted; run the same command to go on"};
  return Outcome::Of(status);
}

Outcome ShowMigration(Context& context, const MigrateFlags&, MigrationEnds& ends) {
  if (const absl::Status refreshed = ends.keel.Refresh(); !refreshed.ok()) return Outcome::Of(refreshed);
  const auto head = ends.etcd.Head();
  if (!head.ok()) return Outcome::Of(head.status());
  const auto alarms = ends.etcd.CorruptAlarms();
  if (!alarms.ok()) return Outcome::Of(alarms.status());
  const api::MigrationState& state = ends.keel.state();
  const std::string phase = absl::AsciiStrToLower(api::MigrationState::Phase_Name(state.phase()));
  const int64_t copied = ends.keel.is_loading() ? state.last_revision() : state.complete_revision();
  const int64_t lag = head->revision - copied;
  const bool is_stopped = std::ranges::any_of(*alarms, [&](uint64_t id) { return IsCutoverAlarm(state, id); });
  if (context.flags.format == Format::kJson) {
    context.out << absl::StrCat(R"({"phase":")", phase, R"(","etcd_revision":)", head->revision,
                                R"(,"copied_revision":)", copied, R"(,"lag":)", lag, R"(,"keys":)",
                                ends.keel.status().keys(), R"(,"etcd_stopped":)", is_stopped ? "true" : "false", "}\n");
  } else {
    context.out << "phase: " << phase << "\netcd:  revision " << head->revision
                << (is_stopped ? ", writes stopped" : "") << "\ncopy:  revision " << copied << ", "
                << ends.keel.status().keys() << " keys\nlag:   " << lag << " revisions\n";
  }
  if (!ends.keel.is_open() || (is_stopped && lag == 0)) return Outcome::Ok();
  return {kExitError, "etcd's alarm was disarmed after the cut-over, so etcd takes writes that Keel lacks; stop etcd"};
}

Outcome CheckMigrationLoaded(const MigrationTarget& keel) {
  if (keel.is_open() || keel.state().phase() == api::MigrationState::FOLLOWING) return Outcome::Ok();
  return {kExitError, "no snapshot has been loaded; run `keelctl migrate start`, and wait until it is ready"};
}

Outcome CutMigrationOver(Context& context, const MigrateFlags& flags, MigrationEnds& ends) {
  absl::Duration max_pause;
  if (!ReadDurationFlag(flags.max_pause, &max_pause) || max_pause <= absl::ZeroDuration()) {
    return Outcome::BadArguments(absl::StrCat("--max-pause: '", flags.max_pause, "' is no positive duration like 10s"));
  }
  if (Outcome refused = CheckMigrationLoaded(ends.keel); refused.code != kExitOk) return refused;
  if (ends.keel.is_open()) {
    context.out << "Keel is open since revision " << ends.keel.state().complete_revision() << "\n";
    return Outcome::Ok();
  }
  const absl::StatusOr<CutoverResult> result = CutOver(ends, max_pause);
  if (!result.ok()) return Outcome::Of(result.status());
  context.out << "Keel is open at revision " << result->revision << " with " << ends.keel.status().keys()
              << " keys and " << result->leases << " leases; writes paused for "
              << absl::ToInt64Milliseconds(result->pause) << " ms\n";
  context.err << "Point the clients at Keel now, and stop etcd: it refuses writes, but answers reads with old data.\n"
                 "Until then keep `keelctl migrate start` running, which renews their leases at Keel.\n";
  return Outcome::Ok();
}

Outcome AbortMigration(Context& context, const MigrateFlags&, MigrationEnds& ends) {
  if (CheckMigrationLoaded(ends.keel).code != kExitOk) {
    context.out << "no cut-over to this cluster has begun\n";
    return Outcome::Ok();
  }
  if (const absl::Status aborted = AbortCutover(ends); !aborted.ok()) return Outcome::Of(aborted);
  context.out << "etcd accepts writes, and Keel stays closed\n";
  return Outcome::Ok();
}

}  // namespace

void AddMigrateCommands(CLI::App& app, Context& context, Outcome& outcome) {
  CLI::App* const group = AddGroup(app, "migrate", "move a running etcd's data into this cluster");
  const auto flags = std::make_shared<MigrateFlags>();
  const auto add = [&](const char* name, const char* help, Formats formats, MigrateBody body) {
    CLI::App* const command = AddCommand(*group, name, help, formats, context, outcome,
                                         [&context, flags, body] { return RunMigrate(context, *flags, body); });
    command->add_option("--from", flags->from, "etcd's endpoints, comma-separated")->required();
    command->add_option("--from-user", flags->user, "NAME or NAME:PASSWORD of a user with etcd's root role");
    command->add_option("--from-password", flags->password, "the password of --from-user; or KEELCTL_FROM_PASSWORD")
        ->envname("KEELCTL_FROM_PASSWORD");
    command->add_option("--from-cacert", flags->tls.cacert, "the CA bundle for etcd")->type_name("FILE");
    command->add_option("--from-cert", flags->tls.cert, "the client certificate for etcd")->type_name("FILE");
    command->add_option("--from-key", flags->tls.key, "the key of --from-cert")->type_name("FILE");
    return command;
  };
  add("start", "load etcd's snapshot and follow its changes; run it again to resume", Formats::kIgnored,
      StartMigration);
  add("status", "show the phase and the lag", Formats::kTextOrJson, ShowMigration);
  add("cutover", "compare hashes, stop etcd's writes, copy the rest, and open this cluster", Formats::kIgnored,
      CutMigrationOver)
      ->add_option("--max-pause", flags->max_pause, "give up when writes have been stopped for this long")
      ->capture_default_str();
  add("abort", "let etcd accept writes again after an unfinished cut-over", Formats::kIgnored, AbortMigration);
}

}  // namespace keel::ctl
