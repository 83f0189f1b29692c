#include "server/layers/zookeeper/model/family.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "raft/mutant.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/model/mend.h"
#include "server/layers/zookeeper/model/restore.h"
#include "server/layers/zookeeper/model/writes.h"
#include "storage/state/key_interval.h"

namespace keel::server::zookeeper {
namespace {

constexpr size_t kKeysClearedAtOnce = 2000;
constexpr int64_t kZxidMax = int64_t{1} << 62;  // It leaves room to count on.
// From this version on, TreeEdit::work() is bounded. A session's end goes in steps beyond the first bound. A multi is
// refused beyond the second, which lets `deleteall` remove a thousand nodes of the largest size.
constexpr uint32_t kBoundedRulesVersion = 4;
constexpr int64_t kWorkPerStep = 48 << 20;
constexpr int64_t kWorkPerMulti = 1 << 30;
constexpr uint32_t kSaslVersion = 4;

std::string NoResult() { return ""; }

// Such a session may have had nodes that are gone, and only its expiry tells the client so.
bool IsRolledBack(Overlay& keys, int64_t session, int64_t rollback_revision) {
  return rollback_revision != 0 && keys.Get(SessionKey(session)).value_or(Overlay::Stored()).mod <= rollback_revision;
}

bool HasExpired(Overlay& keys, int64_t session, int64_t rollback_revision) {
  return !keys.Has(LeaseKey(session)) || IsRolledBack(keys, session, rollback_revision);
}

// Executes one command.
class Execution {
 public:
  explicit Execution(const FamilyContext& context) : context_(context), keys_(context.keys) {
    const std::optional<Overlay::Stored> stored = keys_.Get(kHeadKey);
    has_tree_ = stored.has_value() && JuteReader(stored->value).Read(head_);
    // Zxids grow at least as fast as revisions, so a restore that raises the revision raises them too.
    const int64_t elapsed = keys_.revision() - (stored.has_value() ? stored->mod : 0);
    next_zxid_ = static_cast<int64_t>(static_cast<uint64_t>(head_.zxid) + static_cast<uint64_t>(elapsed));
  }

  absl::StatusOr<std::string> operator()(const Connect& connect) {
    KEEL_RETURN_IF_ERROR(Admit(Access::kRead));
    if (connect.resumes && IsRolledBack(keys_, connect.session.id, context_.rollback_revision))
      return Expiry(connect.session.id);
    if (connect.zxid_seen > head_.zxid) {
      return absl::OutOfRangeError(
          absl::StrCat("the client has seen zxid ", connect.zxid_seen, ", but the tree is at ", head_.zxid,
                       "; after a restore with --keep-leases, or a move without an import, restart the client"));
    }
    const Session& session = connect.session;
    if (connect.resumes) {
      const std::optional<Session> known = LiveSession(session.id);
      if (!known.has_value()) return Expiry(session.id);
      if (known->password_hash != session.password_hash) return absl::NotFoundError("the session has expired");
      news_.set_session(session.id);
    } else if (keys_.Has(SessionKey(session.id))) {
      return absl::AbortedError("the session's id is in use");
    }
    if (!has_tree_) PlantBuiltInNodes();
    PutSession(session);
    head_.zxid = next_zxid_;
    return Finish(NoResult());
  }

  absl::StatusOr<std::string> operator()(const Writes& writes) {
    KEEL_RETURN_IF_ERROR(Admit(Access::kWrite));
    if (writes.session == kRestoringSession && context_.version >= kRestoreVersion) return Restore(writes);
    KEEL_RETURN_IF_ERROR(CheckOwner(writes.session, writes.connection));
    Writer writer(&writes, Bound(kWorkPerMulti),
                  context_.version >= kSaslVersion ? AclRules::kWithSasl : AclRules::kBeforeSasl);
    std::vector<Reply> replies;
    for (const std::string& bytes : writes.requests) {
      Request request;
      if (ParseRequest(bytes, &request) != Error::kOk || !IsWrite(request.type))
        return absl::InvalidArgumentError("a write is malformed");
      TreeEdit edit(&keys_, next_zxid_, writes.now_millis, context_.rollback_revision);
      if (writer.Execute(request, edit, &replies.emplace_back())) Commit(edit);
      replies.back().zxid = head_.zxid;
    }
    return has_committed_ ? Finish(Encode(replies)) : Encode(replies);
  }

  absl::StatusOr<std::string> operator()(const EndSession& end) {
    KEEL_RETURN_IF_ERROR(Admit(Access::kRead));
    if (end.connection != 0) {
      KEEL_RETURN_IF_ERROR(CheckOwner(end.session, end.connection));
    } else if (!has_tree_ || !HasExpired(keys_, end.session, context_.rollback_revision) ||
               !keys_.Has(SessionKey(end.session))) {
      return NoResult();
    }
    TreeEdit edit(&keys_, next_zxid_, 0, context_.rollback_revision);
    keys_.ForEach(EphemeralPrefix(end.session), [&](std::string_view name) {
      if (edit.work() > Bound(kWorkPerStep)) {
        keys_.MarkUnfinished();
        return false;
      }
      if (const std::string path(name); edit.Find(path) != nullptr) edit.Delete(path);
      return true;
    });
    Commit(edit);
    if (keys_.is_unfinished()) return Finish(NoResult());
    keys_.Delete(SessionKey(end.session));
    keys_.DeleteWithLease(LeaseKey(end.session));
    news_.set_session(end.session);
    return Finish(NoResult());
  }

  absl::StatusOr<std::string> operator()(const Sweep& sweep) {
    KEEL_RETURN_IF_ERROR(Admit(Access::kWrite));
    for (const std::string& path : sweep.paths) {
      TreeEdit edit(&keys_, next_zxid_, sweep.now_millis, context_.rollback_revision);
      const NodeFacts* const facts = edit.Find(path);
      if (facts == nullptr || !facts->HasPerished(sweep.now_millis)) continue;
      edit.Delete(path);
      Commit(edit);
    }
    return has_committed_ ? Finish(NoResult()) : NoResult();
  }

  absl::StatusOr<std::string> operator()(const Replace& replace) {
    using Step = Replace::Step;
    KEEL_RETURN_IF_ERROR(context_.authorize({.who = Needs::Who::kRoot}));
    if (replace.step == Step::kCloseUnused && IsInUse()) return TreeInUseError();
    if (replace.step <= Step::kClose) head_.closed_by = replace.run;
    if (replace.run == 0 || head_.closed_by != replace.run)
      return absl::FailedPreconditionError("keel: another import or drop of the ZooKeeper tree has taken over");
    if (replace.zxid > kZxidMax)
      return absl::InvalidArgumentError(absl::StrCat("keel: the zxid ", replace.zxid, " is too large"));
    head_.zxid = std::max(next_zxid_, replace.zxid);
    for (const WholeNode& node : replace.nodes) PlantNode(keys_, node);
    for (const Session& session : replace.sessions) PutSession(session);
    if (replace.step == Step::kClear) return Finish(ClearSome() ? "more" : "");
    if (replace.step == Step::kOpen) head_.closed_by = 0;
    if (replace.step != Step::kDrop) return Finish(NoResult());
    keys_.Delete(kHeadKey);
    return NoResult();
  }

 private:
  int64_t Bound(int64_t work) const { return context_.version >= kBoundedRulesVersion ? work : INT64_MAX; }

  absl::Status Admit(Access access) const {
    KEEL_RETURN_IF_ERROR(context_.authorize(NeedsOfTree(access)));
    if (head_.closed_by == 0) return absl::OkStatus();
    return absl::FailedPreconditionError(
        "the tree is closed until `keelctl import zookeeper` or `keelctl zookeeper drop` has finished");
  }

  // An undo passes the ACLs, so only root may ask for it.
  absl::StatusOr<std::string> Restore(const Writes& writes) {
    KEEL_RETURN_IF_ERROR(context_.authorize({.who = Needs::Who::kRoot}));
    if (!has_tree_) PlantBuiltInNodes();
    TreeEdit edit(&keys_, next_zxid_, writes.now_millis, context_.rollback_revision);
    KEEL_RETURN_IF_ERROR(RestoreNodes(writes, keys_, edit));
    Commit(edit);
    return Finish(NoResult());
  }

  absl::Status Expiry(int64_t id) {
    bool has_nodes = false;
    keys_.ForEach(EphemeralPrefix(id), [&has_nodes](std::string_view) {
      has_nodes = true;
      return false;
    });
    return has_nodes && keys_.Has(SessionKey(id)) ? ExpiryPendingError()
                                                  : absl::NotFoundError("the session has expired");
  }

  std::optional<Session> LiveSession(int64_t id) {
    return keys_.Has(LeaseKey(id)) ? Load<Session>(keys_, SessionKey(id)) : std::nullopt;
  }

  // A proposal may arrive long after its connection has closed. It must not overtake the session's later requests.
  absl::Status CheckOwner(int64_t id, int64_t connection) {
    const std::optional<Session> session = LiveSession(id);
    if (session.has_value() && (session->connection == connection || KEEL_MUTANT(kFormerConnectionWrites)))
      return absl::OkStatus();
    return absl::AbortedError("the session has moved or ended");
  }

  void PutSession(const Session& session) {
    keys_.Put(SessionKey(session.id), Encode(session));
    keys_.DeleteWithLease(LeaseKey(session.id));
    keys_.Put(LeaseKey(session.id), "", (std::max(session.timeout_millis, 1) - 1) / 1000 + 1);
  }

  void PlantBuiltInNodes() {
    PlantNode(keys_, {.path = "/", .children = {.count = 1}, .data = ""});
    PlantNode(keys_, {.path = "/zookeeper", .children = {.count = 2}, .data = ""});
    PlantNode(keys_, {.path = "/zookeeper/quota", .data = ""});
    PlantNode(
        keys_,
        {.path = kConfigPath, .node = {.aversion = -1, .acl = PackAcl({{kRead, {"world", "anyone"}}})}, .data = ""});
  }

  bool IsInUse() {
    size_t nodes = 0;
    keys_.ForEach(kNodePrefix, [&nodes](std::string_view) { return ++nodes <= std::size(kBuiltInPaths); });
    return nodes > std::size(kBuiltInPaths);
  }

  bool ClearSome() {
    std::vector<std::string> keys;
    keys_.ForEach(kTreePrefix, [&keys](std::string_view name) {
      keys.emplace_back(kTreePrefix).append(name);
      return keys.size() < kKeysClearedAtOnce;
    });
    for (const std::string& key : keys) keys_.DeleteWithLease(key);
    return keys.size() == kKeysClearedAtOnce;
  }

  void Commit(TreeEdit& edit) {
    edit.Commit(&news_);
    head_.zxid = next_zxid_++;
    has_committed_ = true;
  }

  std::string Finish(std::string result) {
    keys_.Put(kHeadKey, Encode(head_) + news_.Encoded());
    return result;
  }

  const FamilyContext& context_;
  Overlay& keys_;
  Head head_;
  bool has_tree_ = false;
  bool has_committed_ = false;
  int64_t next_zxid_ = 0;
  NewsWriter news_;
};

// An operator must be able to drop the tree while the store is full.
bool OnlyDeletes(const std::string& request) {
  const std::optional<Command> command = ParseCommand(request);
  const auto* const replace = command.has_value() ? std::get_if<Replace>(&*command) : nullptr;
  return replace != nullptr && replace->nodes.empty() && replace->sessions.empty();
}

}  // namespace

const CommandFamily& Family() {
  static const CommandFamily& family =
      *new CommandFamily{.number = kFamily,
                         .parse = ParseAndBind<ParseCommand, Execute>,
                         .only_deletes = OnlyDeletes,
                         .private_prefix = kTreePrefix,
                         .writers = "ZooKeeper's clients",
                         .advice = "leave them out, or delete them all with `keelctl zookeeper drop`",
                         .first_key = kHeadKey,
                         .history_seconds = 300,
                         .mend = MendTree};
  return family;
}

absl::Status TreeInUseError() {
  return absl::FailedPreconditionError(
      "keel: the ZooKeeper tree has nodes already; --overwrite deletes them and ends all sessions");
}

absl::Status ExpiryPendingError() {
  return absl::AbortedError("the session has expired, which its client learns once the ephemeral nodes are deleted");
}

Needs NeedsOfTree(Access access) {
  return {.who = Needs::Who::kKeyUser,
          .kind = access == Access::kRead ? Needs::Kind::kRead : Needs::Kind::kChange,
          .keys = {{access, kTreePrefix, kTreeEnd}}};
}

FamilyRequest ToFamilyRequest(const Command& command) {
  // A session that resumes only replaces its lease, so the limit on leases must not refuse it.
  const auto* const connect = std::get_if<Connect>(&command);
  FamilyRequest request{.needs = {.who = Needs::Who::kKeyUser, .is_checked_later = true},
                        .grants_lease = connect != nullptr && !connect->resumes};
  request.audits_changes = std::holds_alternative<EndSession>(command);
  request.command.set_family(kFamily);
  request.command.set_request(EncodeCommand(command));
  return request;
}

absl::StatusOr<std::string> Execute(const Command& command, const FamilyContext& context) {
  return std::visit(Execution(context), command);
}

std::optional<FamilyRequest> EndIfExpired(Overlay& keys, const std::string& key, int64_t rollback_revision) {
  const std::optional<Session> session = Load<Session>(keys, key);
  if (!session.has_value() || SessionKey(session->id) != key || !HasExpired(keys, session->id, rollback_revision) ||
      !keys.Has(kHeadKey))
    return std::nullopt;
  return ToFamilyRequest(EndSession{session->id});
}

}  // namespace keel::server::zookeeper
