// The commands `locks list`, `locks show` and `locks break`.

#include <algorithm>
#include <memory>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/confirm.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/keel_calls.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

constexpr uint32_t kShownPlacesMax = 1000;
constexpr size_t kNoteCellBytesMax = 40;
constexpr absl::Duration kBreakLook = absl::Milliseconds(200);

struct LocksFlags {
  std::string subject;
  std::string protocol;
  std::string session;
  uint32_t limit = 1000;
  bool yes = false;
  bool dry_run = false;
  bool no_wait = false;
};

// Any client can choose these texts, so they must not add lines.
std::string OnOneLine(std::string_view bytes) {
  return absl::StrReplaceAll(Printable(bytes), {{"\n", "\\n"}, {"\t", "\\t"}});
}

std::string PlaceAgeText(const api::LockPlace& place) {
  const api::LockPlace::Age& age = place.holds() ? place.acquired() : place.requested();
  const auto text = [](double seconds) {
    return seconds < 1 ? "0s" : absl::FormatDuration(absl::Seconds(static_cast<int64_t>(seconds)));
  };
  if (!age.has_max()) return "over " + text(age.min());
  const bool is_narrow = age.max() - age.min() <= std::max(3.0, age.min() / 10);
  return is_narrow ? text((age.min() + age.max()) / 2) : text(age.min()) + " to " + text(age.max());
}

std::string OccupantText(const api::LockPlace& place) {
  std::string text = place.who();
  if (!place.note().empty()) {
    absl::StrAppend(&text, text.empty() ? "" : ": ", place.note().substr(0, kNoteCellBytesMax),
                    place.note().size() > kNoteCellBytesMax ? "..." : "");
  }
  if (text.empty()) text = place.session().empty() ? place.key() : "session " + place.session();
  return OnOneLine(text) + (place.breaking() ? " (being broken)" : "");
}

std::string PlaceAddressText(const api::LockPlace& place) {
  return place.address().empty() ? "-" : OnOneLine(place.address());
}

nlohmann::ordered_json PlaceJson(const api::LockPlace& place) {
  const api::LockPlace::Age& age = place.holds() ? place.acquired() : place.requested();
  nlohmann::ordered_json json = {{"holds", place.holds()},
                                 {"role", place.role()},
                                 {"key", place.key()},
                                 {"token", place.token()},
                                 {"session", place.session()},
                                 {"ttl", place.ttl()},
                                 {"lock_delay", place.lock_delay()},
                                 {"breaking", place.breaking()},
                                 {"who", place.who()},
                                 {"note", place.note()},
                                 {"address", place.address()},
                                 {"age_min", age.min()}};
  if (age.has_max()) json["age_max"] = age.max();
  return json;
}

std::string LockListJson(const api::LockListResponse& listed) {
  nlohmann::ordered_json locks = nlohmann::ordered_json::array();
  for (const api::ListedLock& lock : listed.locks()) {
    nlohmann::ordered_json json = {
        {"name", lock.name()}, {"protocol", lock.protocol()}, {"kind", lock.kind()}, {"holders", lock.holders()}};
    if (lock.has_waiters()) json["waiters"] = lock.waiters();
    for (const api::LockPlace& place : lock.places()) json["places"].push_back(PlaceJson(place));
    locks.push_back(std::move(json));
  }
  return JsonLine({{"locks", locks}, {"count", listed.count()}});
}

std::string LockListTable(const api::LockListResponse& listed) {
  if (listed.locks().empty()) return "No locks were found.\n";
  Table table({"name", "protocol", "kind", "holder", "address", "age", "token", "waiters"});
  for (const api::ListedLock& lock : listed.locks()) {
    std::vector<std::string> row = {OnOneLine(lock.name()), lock.protocol(), lock.kind()};
    if (lock.holders() == 0 || lock.places().empty()) {
      row.insert(row.end(), {"nobody", "-", "-", "-"});
    } else {
      const api::LockPlace& first = lock.places(0);
      const std::string more = lock.holders() > 1 ? absl::StrCat(" and ", lock.holders() - 1, " more") : "";
      row.insert(row.end(), {OccupantText(first) + more, PlaceAddressText(first), PlaceAgeText(first),
                             absl::StrCat(first.token())});
    }
    row.push_back(lock.has_waiters() ? absl::StrCat(lock.waiters()) : "-");
    table.AddRow(std::move(row));
  }
  return table.ToString();
}

std::string PlacesTables(const api::LockListResponse& listed) {
  std::string text;
  for (const api::ListedLock& lock : listed.locks()) {
    Table table({"place", "client", "session", "address", "age", "token", "ttl"});
    for (const api::LockPlace& place : lock.places()) {
      table.AddRow({place.holds() ? place.role() : "waits as " + place.role(), OccupantText(place),
                    OnOneLine(place.session()), PlaceAddressText(place), PlaceAgeText(place),
                    absl::StrCat(place.token()), place.ttl() > 0 ? absl::StrCat(place.ttl(), "s") : "-"});
    }
    absl::StrAppend(&text, OnOneLine(lock.name()), " (", lock.protocol(), ", ", lock.kind(), ")\n", table.ToString());
    if (const int64_t more = lock.holders() + lock.waiters() - lock.places_size(); more > 0)
      absl::StrAppend(&text, "and ", more, " more\n");
  }
  return text;
}

absl::Status ListAllLocks(Context& context, Client& client, const LocksFlags& flags) {
  const bool is_json = context.flags.format == Format::kJson;
  api::LockListRequest request;
  request.set_text(flags.subject);
  request.set_protocol(flags.protocol);
  request.set_limit(flags.limit);
  if (!is_json) request.set_places_limit(1);
  KEEL_ASSIGN_OR_RETURN(const api::LockListResponse listed, CallLockList(client, request));
  context.out << (is_json ? LockListJson(listed) : LockListTable(listed));
  if (listed.count() > listed.locks_size())
    context.err << "These are the first " << listed.locks_size() << " of " << listed.count()
                << " locks; `keelctl locks list TEXT` selects others.\n";
  return absl::OkStatus();
}

absl::StatusOr<api::LockListResponse> FetchLocksNamed(Client& client, const std::string& name,
                                                      const std::string& protocol) {
  api::LockListRequest request;
  request.set_name(name);
  request.set_protocol(protocol);
  request.set_places_limit(kShownPlacesMax);
  return CallLockList(client, request);
}

absl::Status NoHolderError(const LocksFlags& flags) {
  return absl::NotFoundError(absl::StrCat(
      flags.session.empty() ? "nobody holds " : "session " + flags.session + " does not hold ", GoQuote(flags.subject),
      ", or you may not read it; `keelctl locks` lists the locks, and `keelctl lock --show` any other key that is in "
      "the way"));
}

absl::Status ShowPlaces(Context& context, Client& client, const LocksFlags& flags) {
  KEEL_ASSIGN_OR_RETURN(const api::LockListResponse listed, FetchLocksNamed(client, flags.subject, flags.protocol));
  if (listed.locks().empty()) return NoHolderError(flags);
  context.out << (context.flags.format == Format::kJson ? LockListJson(listed) : PlacesTables(listed));
  return absl::OkStatus();
}

struct BreakTarget {
  api::LockPlace holder;
  api::LockBreakRequest request;
};

absl::StatusOr<BreakTarget> ChooseHolder(Context& context, Client& client, const LocksFlags& flags) {
  KEEL_ASSIGN_OR_RETURN(const api::LockListResponse listed, FetchLocksNamed(client, flags.subject, flags.protocol));
  BreakTarget target;
  for (const api::ListedLock& lock : listed.locks()) {
    for (const api::LockPlace& place : lock.places()) {
      if (!place.holds() || (!flags.session.empty() && place.session() != flags.session)) continue;
      if (target.holder.holds() && target.holder.session() != place.session()) {
        context.out << PlacesTables(listed);
        return absl::FailedPreconditionError("there are several holders; choose one with --session");
      }
      target.holder = place;
      target.request.set_protocol(lock.protocol());
    }
  }
  if (!target.holder.holds()) return NoHolderError(flags);
  target.request.set_name(flags.subject);
  target.request.set_session(target.holder.session());
  target.request.set_created(target.holder.created());
  return target;
}

std::string BreakPreview(const BreakTarget& target, const api::LockBreakResponse& plan) {
  const api::LockPlace& holder = target.holder;
  std::string text = absl::StrCat("Lock:     ", OnOneLine(target.request.name()), " (", target.request.protocol(),
                                  ")\nHolder:   ", OccupantText(holder), "\nSession:  ", OnOneLine(holder.session()),
                                  "\nAddress:  ", PlaceAddressText(holder), "\nHeld for: ", PlaceAgeText(holder), "\n");
  text += plan.others_count() == 0 ? "The session has nothing else.\n" : "The session also loses:\n";
  for (const std::string& key : plan.others()) absl::StrAppend(&text, "  ", OnOneLine(key), "\n");
  if (const int64_t more = plan.others_count() - plan.others_size(); more > 0)
    absl::StrAppend(&text, "  ", more, " not shown\n");
  absl::StrAppend(&text, "The lock passes on when the holder lets go, or ", holder.ttl(), "s after its last renewal");
  if (holder.lock_delay() > 0) absl::StrAppend(&text, " and a lock delay of ", holder.lock_delay(), "s");
  return text +
         ".\nA program that ignores the end of its session, such as `etcdctl lock` or a semaphore of Consul, then runs "
         "on "
         "beside the next holder.\n";
}

absl::Status AwaitHandOver(Client& client, const BreakTarget& target) {
  // A restart of the members may start the TTL again.
  const absl::Time deadline = Clock::Real().Now() + 3 * absl::Seconds(target.holder.ttl()) + absl::Minutes(1);
  std::string obstacle = "the holder still has the lock";
  do {
    const auto listed = FetchLocksNamed(client, target.request.name(), target.request.protocol());
    if (!listed.ok()) {
      obstacle = ErrorText(listed.status());
      continue;
    }
    if (listed->locks().empty()) return absl::OkStatus();
    const auto& places = listed->locks(0).places();
    const auto place = std::find_if(places.begin(), places.end(), [&target](const api::LockPlace& each) {
      return each.key() == target.holder.key() &&
             (each.created() == target.holder.created() || each.session() == target.holder.session());
    });
    if (place == places.end()) return absl::OkStatus();
    if (!place->breaking())
      return absl::AbortedError("the holder keeps the lock on a lease that is renewed; break it again");
  } while (!Interrupt::Wait(kBreakLook) && Clock::Real().Now() < deadline);
  return absl::UnavailableError("the renewals stay stopped, but the hand-over was not seen: " + obstacle);
}

absl::Status BreakNamedLock(Context& context, Client& client, const LocksFlags& flags) {
  KEEL_ASSIGN_OR_RETURN(BreakTarget target, ChooseHolder(context, client, flags));
  target.request.set_dry_run(true);
  KEEL_ASSIGN_OR_RETURN(const api::LockBreakResponse plan, CallLockBreak(client, target.request));
  context.out << BreakPreview(target, plan);
  if (flags.dry_run) return absl::OkStatus();
  if (!flags.yes) KEEL_RETURN_IF_ERROR(Confirm(context, "Break the lock?"));
  target.request.set_dry_run(false);
  KEEL_RETURN_IF_ERROR(CallLockBreak(client, target.request).status());
  context.out << "The session is no longer renewed. This holds even if keelctl ends now.\n" << std::flush;
  if (flags.no_wait) return absl::OkStatus();
  Interrupt::Install();
  KEEL_RETURN_IF_ERROR(AwaitHandOver(client, target));
  context.out << "The holder has lost the lock.\n";
  return absl::OkStatus();
}

}  // namespace

void AddLocksCommands(CLI::App& app, Context& context, Outcome& outcome) {
  using Body = absl::Status (*)(Context&, Client&, const LocksFlags&);
  const auto flags = std::make_shared<LocksFlags>();
  const auto run = [&context, flags](Body body) {
    const auto client = context.client();
    return client.ok() ? Outcome::Of(body(context, **client, *flags))
                       : Outcome::Of(client.status(), kExitBadConnection);
  };
  CLI::App* const group =
      AddCommand(app, "locks", "list the locks and elections of all protocols, or break one safely", Formats::kIgnored,
                 context, outcome, [&app, run] {
                   return app.get_subcommand("locks")->get_subcommands().empty() ? run(ListAllLocks) : Outcome::Ok();
                 });
  group->require_subcommand(0, 1);
  const auto add = [&](const char* name, const char* help, Formats formats, Body body) {
    CLI::App* const command =
        AddCommand(*group, name, help, formats, context, outcome, [run, body] { return run(body); });
    command->add_option("--protocol", flags->protocol,
                        "only the locks of this protocol, such as etcd, consul or zookeeper");
    return command;
  };
  CLI::App* command =
      add("list", "list the locks with their holders; this is the default", Formats::kTextOrJson, ListAllLocks);
  command->add_option("text", flags->subject, "only the names that contain this text");
  command->add_option("--limit", flags->limit, "the most locks to show")->capture_default_str();

  command = add("show", "show the holders and waiters of one lock", Formats::kTextOrJson, ShowPlaces);
  command->add_option("name", flags->subject, "name of the lock")->required();

  command = add("break", "stop the renewals of a holder's session, so that the lock passes on safely",
                Formats::kIgnored, BreakNamedLock);
  command->add_option("name", flags->subject, "name of the lock")->required();
  command->add_option("--session", flags->session, "break it only for this session")
      ->check([](const std::string& session) { return std::string(session.empty() ? "the session is empty" : ""); });
  command->add_flag("--dry-run", flags->dry_run, "only show what the holder would lose");
  command->add_flag("--yes", flags->yes, "do not ask");
  command->add_flag("--no-wait", flags->no_wait, "do not wait until the holder has lost the lock");
}

}  // namespace keel::ctl
