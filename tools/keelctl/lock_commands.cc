#include <algorithm>
#include <csignal>
#include <future>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "base/errors.h"
#include "keel/election.h"
#include "keel/mutex.h"
#include "keel/session.h"
#include "tools/keelctl/child_command.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/duration_flag.h"
#include "tools/keelctl/locks/lock_text.h"
#include "tools/keelctl/printer.h"
#include "tools/keelctl/watchdog.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kLockLook = absl::Milliseconds(100);
// This is EX_TEMPFAIL of sysexits.h. It lets a script tell a busy lock from an error.
constexpr int kExitLockBusy = 75;
constexpr char kKeyIsGone[] = "its key was deleted, or the cluster was rolled back";

// Waits in `attempt` until it succeeds, fails, or somebody interrupts: then `leave`, which ends it, gives up the place
// in the queue, so that it is not blocked for the rest of the lease.
Outcome WaitFor(const std::function<absl::Status()>& attempt, const std::function<void()>& leave) {
  std::future<absl::Status> done = std::async(std::launch::async, attempt);
  bool interrupted = false;
  while (done.wait_for(std::chrono::milliseconds(50)) != std::future_status::ready) {
    interrupted = interrupted || Interrupt::happened();
    if (interrupted) leave();
  }
  const absl::Status status = done.get();
  if (interrupted) return {kExitError, "context canceled"};
  return Outcome::Of(status);
}

struct LockArguments {
  std::string name;
  std::vector<std::string> command;
  int64_t ttl = 10;
  std::string grace = "2s";
  std::string note;
  std::optional<std::string> timeout;
  bool try_once = false;
  bool anonymous = false;
  bool show = false;
};

// When to end a command that runs under a lock: so early that it is gone before anybody else can have the lock. Asked
// by one thread.
class CommandWarden {
 public:
  CommandWarden(const Session& session, const Mutex& mutex, absl::Duration grace)
      : session_(session), mutex_(mutex), grace_(std::min(grace, session.ttl() / 2)) {}

  Verdict Ask() {
    const bool held = mutex_.held();
    // The grace ends no later than the lease does.
    if (!lost_) is_overdue_ = held && session_.remaining() <= grace_;
    lost_ = lost_ || !held || is_overdue_;
    if (!held) return Verdict::kKill;
    return lost_ || Interrupt::happened() ? Verdict::kEnd : Verdict::kRun;
  }
  absl::Duration grace() const { return grace_; }
  // The lock could not be kept until everything had ended.
  bool lost() const { return lost_; }
  const char* why_lost() const {
    if (is_overdue_) return "the cluster was not reached in time, or has refused the renewal";
    return session_.alive() ? kKeyIsGone : "its lease has expired or was revoked";
  }

 private:
  const Session& session_;
  const Mutex& mutex_;
  const absl::Duration grace_;
  bool lost_ = false;
  bool is_overdue_ = false;  // The lock was given up while it was still held.
};

Outcome RunUnderLock(Context& context, const LockArguments& arguments, const Session& session, const Mutex& mutex) {
  absl::Duration grace;
  if (!ReadDurationFlag(arguments.grace, &grace) || grace < absl::ZeroDuration()) {
    return Outcome::BadArguments(absl::StrCat("--grace: '", arguments.grace, "' is not a duration such as 2s"));
  }
  CommandWarden warden(session, mutex, grace);
  const auto watchdog = Watchdog::Start(warden.grace());
  if (!watchdog.ok()) return Outcome::Of(watchdog.status());
  const auto extend = [&] {
    const absl::Duration now = Watchdog::Now();  // It is read first, so that a pause makes the deadline no later.
    const absl::Duration left = session.remaining();
    if (left > absl::ZeroDuration()) (*watchdog)->SetDeadline(now + left);
  };
  const auto ask = [&] {
    extend();
    return warden.Ask();
  };
  extend();
  const auto end = RunChildCommand(
      arguments.command,
      {absl::StrCat("ETCD_LOCK_KEY=", mutex.key()), absl::StrCat("ETCD_LOCK_REV=", mutex.header().revision),
       absl::StrCat("KEEL_FENCING_TOKEN=", mutex.fencing_token())},
      ask, warden.grace(), {.on_start = [&](pid_t group) { (*watchdog)->Guard(group); }});
  if (!end.ok()) return Outcome::Of(end.status());
  const std::string& command = arguments.command.front();
  if (!end->all_ended) {
    context.err << "not permitted to end all of " << command << "; what is left of it goes on without the lock\n";
  }
  if ((*watchdog)->has_fired() && end->by_itself && end->signal == SIGKILL) {
    return {kExitError, absl::StrCat("the lock could not be kept: ", command, " had to end; its lease has expired")};
  }
  if (warden.lost() && end->by_itself) {
    return {end->exit_code,
            absl::StrCat("the lock was kept until ", command, " had ended with exit status ", end->exit_code,
                         ", but not for what it left running, which had to end; ", warden.why_lost())};
  }
  if (warden.lost()) {
    return {kExitError, absl::StrCat("the lock could not be kept: ", command, " had to end; ", warden.why_lost())};
  }
  if (end->exit_code != 0) return {end->exit_code, absl::StrCat("exit status ", end->exit_code)};
  return Outcome::Ok();
}

// Shows the key, as get does, and holds until interrupted.
Outcome HoldLock(Context& context, Client& client, const Session& session, const Mutex& mutex) {
  auto response = client.kv().Get(mutex.key());
  if (!response.ok()) return Outcome::Of(response.status());
  if (response->kvs.empty()) return {kExitError, "lock lost on init"};
  response->kvs[0].value.clear();  // Scripts expect the key and an empty value, as from etcdctl.
  PrinterFor(context)->Get(*response, {});
  context.out.flush();
  while (mutex.held()) {
    if (Interrupt::Wait(kLockLook)) return Outcome::Ok();
  }
  return {kExitError, session.alive() ? absl::StrCat("the lock was lost: ", kKeyIsGone) : "session expired"};
}

Outcome ShowLock(Context& context, const std::string& name) {
  const bool is_json = context.flags.format == Format::kJson;
  if (!is_json && context.flags.format != Format::kSimple) {
    return Outcome::BadArguments("--show has only the formats -w simple and -w json");
  }
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const auto queue = ReadLockQueue(**client, name);
  if (!queue.ok()) return Outcome::Of(queue.status());
  context.out << (is_json ? LockQueueJson(name, *queue) : LockQueueText(name, *queue));
  return Outcome::Ok();
}

// Waits up to `timeout` for other holders. If the lock stays busy, the outcome names its holder.
Outcome AcquireLock(Context& context, Client& client, Mutex& mutex, const std::string& name, absl::Duration timeout) {
  bool is_busy = false;
  const auto attempt = [&] {
    if (timeout == absl::InfiniteDuration()) return mutex.Lock();
    if (timeout > absl::ZeroDuration()) {
      absl::Status waited = mutex.Lock(absl::Now() + timeout);
      if (!absl::IsDeadlineExceeded(waited)) return waited;
    }
    // After a timeout, this tells a busy lock from a cluster that is slow or away.
    const absl::StatusOr<bool> locked = mutex.TryLock(absl::Now() + context.flags.command_timeout);
    is_busy = locked.ok() && !*locked;
    return locked.status();
  };
  Outcome outcome = WaitFor(attempt, [&] { mutex.Unlock().IgnoreError(); });
  if (const size_t grace = outcome.message.find(errors::kLockGraceText); grace != std::string::npos)
    return {kExitLockBusy, outcome.message.substr(grace)};
  if (outcome.code != kExitOk || !is_busy) return outcome;
  const auto queue = ReadLockQueue(client, name);
  return {kExitLockBusy, absl::StrCat("the lock ", name, " is held by ",
                                      queue.ok() && !queue->empty() ? LockEntryText(queue->front()) : "somebody else")};
}

Outcome RunLock(Context& context, const LockArguments& arguments) {
  if (arguments.show) return ShowLock(context, arguments.name);
  absl::Duration timeout = arguments.try_once ? absl::ZeroDuration() : absl::InfiniteDuration();
  if (arguments.timeout && (!ReadDurationFlag(*arguments.timeout, &timeout) || timeout < absl::ZeroDuration())) {
    return Outcome::BadArguments(absl::StrCat("--timeout: '", *arguments.timeout, "' is not a duration such as 30s"));
  }
  if (arguments.note.size() > LockOptions::kNoteBytesMax) {
    return Outcome::BadArguments(
        absl::StrCat("--note has ", arguments.note.size(), " bytes; shorten it to ", LockOptions::kNoteBytesMax));
  }
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  Interrupt::Install();
  auto session = Session::Open(**client, {.ttl = absl::Seconds(arguments.ttl)});
  if (!session.ok()) return Outcome::Of(session.status());
  Mutex mutex(**client, **session, arguments.name, {.note = arguments.note, .anonymous = arguments.anonymous});
  Outcome outcome = AcquireLock(context, **client, mutex, arguments.name, timeout);
  if (outcome.code == kExitOk) {
    outcome = arguments.command.empty() ? HoldLock(context, **client, **session, mutex)
                                        : RunUnderLock(context, arguments, **session, mutex);
    if (mutex.held()) {
      absl::Status status = mutex.Unlock();
      if (absl::IsResourceExhausted(status)) status = (*session)->Close();  // No rate refuses that.
      if (!status.ok() && outcome.code == kExitOk && outcome.message.empty()) outcome = Outcome::Of(status);
    }
  }
  (void)(*session)->Close();  // Also takes a queued key away; if it fails the lease runs out by itself.
  return outcome;
}

struct ElectArguments {
  std::string name;
  std::string proposal;
  bool listen = false;
  int64_t ttl = 60;
  CLI::Option* proposal_option = nullptr;
};

void PrintLeader(Context& context, const LeaderResponse& leader) {
  RangeResponse response{.header = leader.header, .kvs = {leader.kv}, .count = 1};
  PrinterFor(context)->Get(response, {});
  context.out.flush();
}

Outcome RunObserve(Context& context, Client& client, const std::string& name) {
  Election election(client, name);
  auto observer = election.Observe();
  while (!Interrupt::happened()) {
    auto leader = observer->Next(absl::Now() + kLockLook);
    if (leader.ok()) {
      PrintLeader(context, *leader);
    } else if (leader.status().code() != absl::StatusCode::kDeadlineExceeded) {
      return {kExitError, absl::StrCat("elect: observer lost (", ErrorText(leader.status()), ")")};
    }
  }
  return Outcome::Ok();
}

// Leads until interrupted.
Outcome HoldLeadership(const Session& session, Election& election) {
  while (election.is_leader()) {
    if (Interrupt::Wait(kLockLook)) return Outcome::Of(election.Resign());
  }
  if (!session.alive()) return {kExitError, "elect: session expired"};
  return {kExitError, absl::StrCat("elect: the leadership was lost: ", kKeyIsGone)};
}

Outcome RunElect(Context& context, const ElectArguments& arguments) {
  const bool has_proposal = arguments.proposal_option->count() > 0;
  if (!has_proposal && !arguments.listen) return Outcome::BadArguments("no proposal argument but -l not set");
  if (has_proposal && arguments.listen) return Outcome::BadArguments("proposal given but -l is set");
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  Interrupt::Install();
  if (arguments.listen) return RunObserve(context, **client, arguments.name);

  auto session = Session::Open(**client, {.ttl = absl::Seconds(arguments.ttl)});
  if (!session.ok()) return Outcome::Of(session.status());
  Election election(**client, **session, arguments.name);
  Outcome outcome =
      WaitFor([&] { return election.Campaign(arguments.proposal); }, [&] { election.Resign().IgnoreError(); });
  if (outcome.code == kExitOk) {
    auto response = (*client)->kv().Get(election.key());
    if (!response.ok()) {
      outcome = Outcome::Of(response.status());
    } else {
      PrinterFor(context)->Get(*response, {});
      context.out.flush();
      outcome = HoldLeadership(**session, election);
    }
  }
  (void)(*session)->Close();
  return outcome;
}

}  // namespace

void AddLockCommands(CLI::App& app, Context& context, Outcome& outcome) {
  auto lock = std::make_shared<LockArguments>();
  CLI::App* command = AddCommand(app, "lock", "hold a named lock, or run a command under it", Formats::kNoTable,
                                 context, outcome, [&context, lock] { return RunLock(context, *lock); });
  command->add_option("name", lock->name, "name of the lock")->required();
  command->add_option("command", lock->command,
                      "command to run while holding it, with KEEL_FENCING_TOKEN; put -- before its flags");
  command->add_option("--ttl", lock->ttl, "how long the lock outlives this process's last sign of life")
      ->transform(AsWholeSeconds)
      ->type_name("TEXT")
      ->capture_default_str();
  command->add_option("--grace", lock->grace, "from SIGTERM to SIGKILL, when the command must end")
      ->capture_default_str();
  command->add_flag("--try", lock->try_once, "do not wait: if the lock is held, name its holder and exit with 75");
  command
      ->add_option_function<std::string>(
          "--timeout", [lock](const std::string& text) { lock->timeout = text; }, "wait this long, then act as --try")
      ->type_name("DURATION")
      ->excludes("--try");
  command->add_option("--note", lock->note, "tell others what the lock is taken for");
  command->add_flag("--anonymous", lock->anonymous, "do not record host, process and user")->excludes("--note");
  command->add_flag("--show", lock->show, "only print who holds the lock and who waits")
      ->excludes("command", "--try", "--timeout", "--note", "--anonymous");

  auto elect = std::make_shared<ElectArguments>();
  command = AddCommand(app, "elect", "take part in an election, or look on", Formats::kNoTable, context, outcome,
                       [&context, elect] { return RunElect(context, *elect); });
  command->add_option("name", elect->name, "name of the election")->required();
  elect->proposal_option = command->add_option("proposal", elect->proposal, "what to say when elected");
  command->add_flag("-l,--listen", elect->listen, "only print the leaders");
  command->add_option("--ttl", elect->ttl, "how long leadership outlives this process's last sign of life")
      ->transform(AsWholeSeconds)
      ->type_name("TEXT")
      ->capture_default_str();
}

}  // namespace keel::ctl
