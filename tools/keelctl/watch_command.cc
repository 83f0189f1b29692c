#include <unistd.h>

#include <cstdlib>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/clock.h"
#include "tools/keelctl/child_command.h"
#include "tools/keelctl/command_line.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/event_handler.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/printer.h"
#include "tools/keelctl/text.h"
#include "tools/keelctl/typed_lines.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kWatchLook = absl::Seconds(1);
// Without a stream; an election or a restart takes less and is not worth a word.
constexpr absl::Duration kQuietWait = absl::Seconds(3);

struct WatchFlags {
  std::vector<std::string> words;  // Key, end of the range.
  bool prefix = false;
  int64_t revision = 0;
  bool prev_kv = false;
  bool progress_notify = false;
  bool interactive = false;
  bool human = false;
  std::string exec;

  void AddTo(CLI::App& command) {
    command.add_option("key", words, "key, then optionally the end of a range; after -- a command per event");
    command.add_flag("--prefix", prefix, "all keys with the prefix");
    command.add_option("--rev", revision, "begin at this revision; 0: from now on");
    command.add_flag("--prev-kv", prev_kv, "print the pair before each change");
    command.add_flag("--progress-notify", progress_notify, "print now and then how far the watch has come");
  }
};

// A watch as it was asked for, whether on the command line or on a line of an interactive session.
struct WatchPlan {
  std::string key;
  WatchOptions options;
  std::vector<std::string> handler;
  bool human = false;
};

std::string Variable(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// `from_environment`: the key may come as a variable.
absl::StatusOr<WatchPlan> PlanOf(const WatchFlags& flags, std::vector<std::string> handler, bool from_environment) {
  std::vector<std::string> words = flags.words;
  const std::string env_key = from_environment ? Variable("ETCDCTL_WATCH_KEY") : "";
  const std::string env_end = from_environment ? Variable("ETCDCTL_WATCH_RANGE_END") : "";
  if (env_key.empty() && !env_end.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=\"", env_end, "\""));
  }
  if (!env_key.empty()) {
    if (!words.empty()) {
      return absl::InvalidArgumentError("bad number of arguments (found conflicting environment key)");
    }
    words.push_back(env_key);
    if (!env_end.empty()) words.push_back(env_end);
  }
  if (words.empty() || words.size() > 2) return absl::InvalidArgumentError("bad number of arguments");
  if (words.size() == 2 && flags.prefix) {
    return absl::InvalidArgumentError("`range_end` and `--prefix` are mutually exclusive");
  }
  return WatchPlan{.key = words[0],
                   .options = {.range_end = words.size() == 2 ? words[1] : "",
                               .prefix = flags.prefix,
                               .start_revision = flags.revision,
                               .prev_kv = flags.prev_kv || flags.human,
                               .progress_notify = flags.progress_notify},
                   .handler = std::move(handler),
                   .human = flags.human};
}

Outcome RunHandler(const std::vector<std::string>& command, const ResponseHeader& header, const Event& event,
                   std::ostream& err) {
  const auto result = RunEventCommand(command, header, event, err);
  if (!result.ok()) return Outcome::Of(result.status());
  if (result->exit_code != 0) {
    std::vector<std::string> quoted;
    for (const std::string& word : command) quoted.push_back(GoQuote(word));
    return {kExitError,
            absl::StrCat("command [", absl::StrJoin(quoted, " "), "] error (exit status ", result->exit_code, ")")};
  }
  return Outcome::Ok();
}

// Prints what comes until the watch ends or a handler fails. `mutex` keeps the lines of several watches apart.
Outcome Follow(Context& context, const WatchPlan& plan, Watcher& watcher, absl::Mutex& mutex) {
  auto printer = PrinterFor(context);
  const Format format = context.flags.format;
  const bool colour = plan.human && isatty(STDOUT_FILENO) == 1;
  bool is_waiting = false;
  while (true) {
    auto response = watcher.Next(absl::Now() + kWatchLook);
    const bool is_idle = absl::IsDeadlineExceeded(response.status());
    absl::MutexLock lock(&mutex);
    if (absl::IsCancelled(response.status())) return {kExitInterrupted, ""};  // By this program, on its way out.
    if (!response.ok() && !is_idle) {
      context.err << "watch was canceled (" << ErrorText(response.status()) << ")\n";
      return {kExitInterrupted, "watch is canceled by the server"};
    }
    const Watcher::Connection connection = watcher.connection();
    const bool was_waiting = std::exchange(is_waiting, absl::Now() - connection.since > kQuietWait);
    if (is_waiting && !was_waiting) {
      context.err << "the watch waits for a member that has a leader (" << ErrorText(connection.status) << ")\n";
    } else if (was_waiting && !is_waiting) {
      context.err << "the watch goes on\n";
    }
    if (is_idle || response->canceled) continue;  // After a cancellation the next call says why.
    if (plan.human) {
      for (const Event& event : response->events) context.out.raw() << EventLine(event, colour) << "\n";
      if (response->is_progress()) context.out << "rev " << response->header.revision << "  nothing new\n";
      context.out.flush();
    } else {
      // In front of JSON too, as etcdctl has it.
      if (response->is_progress() && (format == Format::kSimple || format == Format::kJson)) {
        context.out << "progress notify: " << response->header.revision << "\n";
      }
      printer->Watch(*response);
    }
    if (!context.out.good()) return {kExitIo, "the output cannot be written"};
    if (plan.handler.empty()) continue;
    for (const Event& event : response->events) {
      if (Outcome outcome = RunHandler(plan.handler, response->header, event, context.err); outcome.code != kExitOk) {
        return outcome;
      }
    }
  }
}

// Watches and progress requests by lines, until the input ends. Single-use.
class InteractiveSession {
 public:
  InteractiveSession(Context& context, Client& client) : context_(context), client_(client) {}
  ~InteractiveSession() {
    for (auto& watcher : watchers_) watcher->Cancel();
    for (std::thread& follower : followers_) follower.join();
  }

  Outcome Run() {
    TypedLines lines(context_.in);
    std::string line;
    absl::StatusOr<bool> is_there = lines.Next(&line);
    for (; is_there.ok() && *is_there; is_there = lines.Next(&line)) Take(line);
    return {kExitInvalidInput, absl::StrCat("Error reading watch request line: ",
                                            is_there.ok() ? "EOF" : std::string(is_there.status().message()))};
  }

 private:
  void Complain(const std::string& text) {
    absl::MutexLock lock(&mutex_);
    context_.err << "Invalid command " << text << "\n";
  }

  void Take(const std::string& line) {
    auto words = SplitWords(line);
    if (!words.ok()) return Complain(absl::StrCat(line, " (", words.status().message(), ")"));
    if (words->empty()) return Complain(": (watch and progress supported)");
    if (words->front() == "progress") {
      for (auto& watcher : watchers_) {
        if (absl::Status asked = watcher->RequestProgress(); !asked.ok()) {
          absl::MutexLock lock(&mutex_);
          context_.err << "progress request failed (" << asked.message() << ")\n";
        }
      }
      return;
    }
    if (words->front() != "watch") return Complain(absl::StrCat(words->front(), " (only support watch)"));
    std::vector<std::string> handler;
    const auto dashes = std::find(words->begin(), words->end(), "--");
    if (dashes != words->end()) {
      handler.assign(dashes + 1, words->end());
      words->erase(dashes, words->end());
    }
    WatchFlags flags;
    CLI::App parser;
    flags.AddTo(parser);
    KeepWordsAsTyped(parser);
    try {  // CLI11 reports by exceptions; they stop here.
      std::ranges::transform(*words, words->begin(), EscapedForParser);
      parser.parse(std::vector<std::string>(words->rbegin(), words->rend() - 1));
    } catch (const CLI::Error& e) {
      return Complain(absl::StrCat(line, " (", e.what(), ")"));
    }
    if (flags.words.empty()) return Complain(absl::StrCat(line, " (command type or key is not provided)"));
    auto plan = PlanOf(flags, std::move(handler), /*from_environment=*/false);
    if (!plan.ok()) return Complain(absl::StrCat(line, " (", plan.status().message(), ")"));
    watchers_.push_back(client_.Watch(plan->key, plan->options));
    followers_.emplace_back([this, plan = *std::move(plan), watcher = watchers_.back().get()] {
      const Outcome outcome = Follow(context_, plan, *watcher, mutex_);
      absl::MutexLock lock(&mutex_);
      if (!outcome.message.empty()) context_.err << outcome.message << "\n";
    });
  }

  Context& context_;
  Client& client_;
  absl::Mutex mutex_;  // The streams.
  std::vector<std::unique_ptr<Watcher>> watchers_;
  std::vector<std::thread> followers_;
};

Outcome RunWatch(Context& context, const WatchFlags& flags) {
  auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  if (flags.interactive) return InteractiveSession(context, **client).Run();

  std::vector<std::string> handler = context.after_dashes;
  if (!flags.exec.empty()) {
    if (!handler.empty()) return Outcome::BadArguments("--exec and a command after -- are two handlers: give one");
    handler = {"sh", "-c", flags.exec};
  }
  if (flags.human && context.flags.format != Format::kSimple) {
    return Outcome::BadArguments("--human is a format of its own: leave -w out");
  }
  auto plan = PlanOf(flags, std::move(handler), /*from_environment=*/true);
  if (!plan.ok()) return Outcome::BadArguments(std::string(plan.status().message()));
  auto watcher = (*client)->Watch(plan->key, plan->options);
  absl::Mutex mutex;
  return Follow(context, *plan, *watcher, mutex);
}

}  // namespace

void AddWatchCommand(CLI::App& app, Context& context, Outcome& outcome) {
  auto flags = std::make_shared<WatchFlags>();
  CLI::App* command = AddCommand(app, "watch", "print changes as they happen", Formats::kNoTable, context, outcome,
                                 [&context, flags] { return RunWatch(context, *flags); });
  flags->AddTo(*command);
  command->add_flag("--human", flags->human, "one line per change, with what was there before");
  command->add_option(
      "--exec", flags->exec,
      "run this with sh for every change; it finds KEEL_WATCH_TYPE, _KEY, _VALUE, _VALUE_FILE and _REVISION");
  command->add_flag("-i,--interactive", flags->interactive, "read watches and progress requests from standard input");
}

}  // namespace keel::ctl
