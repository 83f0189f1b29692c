#include "server/layers/discovery/model/txn.h"

#include <utility>
#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "base/status_macros.h"
#include "server/layers/discovery/model/deleted_trees.h"
#include "server/layers/discovery/model/entries.h"
#include "server/layers/discovery/model/layout.h"
#include "server/layers/discovery/model/sessions.h"

namespace keel::server::consul {
namespace {

using consulpb::Entry;
using consulpb::Operation;

constexpr size_t kTxnReplyBytesMax = 16u << 20;
constexpr size_t kResultOverheadBytes = 128;
// Taking a lock walks all keys of its session.
constexpr size_t kHeldKeysMax = 1024;

std::string Quoted(const std::string& text) { return '"' + text + '"'; }

// An operation fails with kAborted if its condition does not hold, and with kInvalidArgument if it is not valid. Any
// other error ends the transaction.
template <typename... Parts>
absl::Status Conflict(const Parts&... parts) {
  return absl::AbortedError(absl::StrCat(parts...));
}

class TxnRun {
 public:
  TxnRun(const CommandContext& context, consulpb::TxnReply* reply) : context_(context), reply_(*reply) {}

  absl::Status Run(const Operation& op) {
    if (op.verb() == Operation::DELETE_TREE) {
      deleted_.Add(op.key());
      return absl::OkStatus();
    }
    if (op.key().empty()) return absl::InvalidArgumentError("Must provide key");
    if (op.verb() == Operation::GET_TREE) return GetTree(op.key());
    deleted_.Settle(op.key());
    std::optional<Entry> entry = ReadEntry(keys_, op.key());
    if (op.verb() >= Operation::SET) return Set(op, entry);
    if (op.verb() < Operation::DELETE) return Inspect(op, std::move(entry));
    if (op.verb() == Operation::DELETE_CAS && entry.has_value() && entry->modify_index() != op.index()) {
      return Conflict("failed to delete key ", Quoted(op.key()), ", index is stale");
    }
    DeleteEntry(keys_, op.key());
    return absl::OkStatus();
  }

  bool Finish() { return deleted_.Finish(&context_.work_left); }

 private:
  absl::Status Inspect(const Operation& op, std::optional<Entry> entry) {
    const std::string key = "key " + Quoted(op.key());
    switch (op.verb()) {
      case Operation::CHECK_NOT_EXISTS:
        return entry.has_value() ? Conflict(key, " exists") : absl::OkStatus();
      case Operation::CHECK_INDEX:
        if (!entry.has_value()) return Conflict("failed to check index, ", key, " doesn't exist");
        if (entry->modify_index() != op.index()) {
          return Conflict("failed index check for ", key, ", current modify index ", entry->modify_index(),
                          " != ", op.index());
        }
        entry->clear_value();
        break;
      case Operation::CHECK_SESSION:
        if (!entry.has_value()) return Conflict("failed to check session, ", key, " doesn't exist");
        if (entry->session() != op.session()) {
          return Conflict("failed session check for ", key, ", current session ", Quoted(entry->session()),
                          " != ", Quoted(op.session()));
        }
        entry->clear_value();
        break;
      case Operation::GET_OR_EMPTY:
        if (!entry.has_value()) entry.emplace().set_key(op.key());
        break;
      default:
        if (!entry.has_value()) return Conflict(key, " doesn't exist");
    }
    return AddResult(*std::move(entry));
  }

  absl::Status Set(const Operation& op, const std::optional<Entry>& before) {
    const Entry& old = before.has_value() ? *before : Entry::default_instance();
    if (op.verb() == Operation::CAS && old.modify_index() != op.index()) {
      return Conflict("failed to set key ", Quoted(op.key()), ", index is stale");
    }
    Entry entry;
    entry.set_key(op.key());
    entry.set_value(op.value());
    entry.set_flags(op.flags());
    entry.set_session(old.session());
    if (op.verb() == Operation::LOCK || op.verb() == Operation::UNLOCK) {
      KEEL_RETURN_IF_ERROR(CheckLocking(op, old.session()));
      entry.set_session(op.verb() == Operation::LOCK ? op.session() : "");
      // The count goes on above all that a rollback has undone, since it grows more slowly than the revision.
      const uint64_t used = std::max(old.lock_index(), static_cast<uint64_t>(context_.rollback_revision));
      entry.set_lock_index(old.session().empty() ? used + 1 : old.lock_index());
    }
    entry = WriteEntry(keys_, before, std::move(entry));
    entry.clear_value();
    return AddResult(std::move(entry));
  }

  absl::Status CheckLocking(const Operation& op, const std::string& holder) {
    const std::string key = "key " + Quoted(op.key());
    if (op.verb() == Operation::LOCK && keys_.Has(kDelayPrefix + op.key()))
      return Conflict("failed to lock ", key, " due to lock delay");
    if (op.session().empty()) return absl::InvalidArgumentError("missing session");
    const auto session = keys_.Load<consulpb::Session>(SessionKey(op.session()));
    if (session.has_value()) KEEL_RETURN_IF_ERROR(AuthorizeUse(*session, context_));
    if (op.verb() == Operation::UNLOCK) {
      if (holder == op.session()) return absl::OkStatus();
      return Conflict("failed to unlock ", key, ", lock isn't held, or is held by another session");
    }
    if (!session.has_value() || IsExpired(keys_, *session))
      return absl::InvalidArgumentError("invalid session " + Quoted(op.session()));
    if (holder == op.session()) return absl::OkStatus();
    if (!holder.empty()) return Conflict("failed to lock ", key, ", lock is already held");
    if (MayHoldMore(op.session())) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat("the session holds ", kHeldKeysMax, " keys; use a further session"));
  }

  bool MayHoldMore(const std::string& session) {
    const std::vector<std::string> held = keys_.Below(HeldPrefix(session));
    if (held.size() < kHeldKeysMax) return true;
    for (const std::string& key : held) deleted_.Settle(key);
    return keys_.Below(HeldPrefix(session)).size() < kHeldKeysMax;
  }

  absl::Status GetTree(const std::string& prefix) {
    absl::Status added;
    deleted_.ForEachRemaining(prefix, [&](const std::string& key) {
      if (auto entry = ReadEntry(keys_, key)) added = AddResult(*std::move(entry));
      return added.ok();
    });
    return added;
  }

  absl::Status AddResult(Entry entry) {
    reply_bytes_ += kResultOverheadBytes + entry.key().size() + entry.value().size();
    if (reply_bytes_ > kTxnReplyBytesMax) {
      return errors::kReplyTooLarge(absl::StrCat(kTxnReplyBytesMax, " bytes; read large trees outside a transaction"));
    }
    *reply_.add_results() = std::move(entry);
    return absl::OkStatus();
  }

  const CommandContext& context_;
  Overlay& keys_ = context_.keys;
  DeletedTrees deleted_{&keys_};
  consulpb::TxnReply& reply_;
  size_t reply_bytes_ = 0;
};

}  // namespace

Needs NeedsOf(const consulpb::Txn& txn) {
  Needs needs{.who = Needs::Who::kKeyUser, .kind = Needs::Kind::kRead};
  bool has_fence = false;
  for (const Operation& op : txn.operations()) {
    const Access access = op.verb() >= Operation::DELETE ? Access::kWrite : Access::kRead;
    const bool is_tree = op.verb() == Operation::GET_TREE || op.verb() == Operation::DELETE_TREE;
    needs.Add(is_tree ? NeedsOfPrefix(access, kKvPrefix + op.key()) : NeedsOfKey(access, kKvPrefix + op.key()));
    needs.takes_lock |= op.verb() == Operation::LOCK;
    needs.stores |= op.verb() >= Operation::SET && op.verb() != Operation::UNLOCK;
    has_fence |= op.verb() == Operation::CHECK_SESSION || op.verb() == Operation::CHECK_INDEX;
  }
  // A restore can give a lock back to a former holder, so a fenced write waits as an acquisition does.
  needs.takes_lock |= has_fence && needs.kind == Needs::Kind::kChange;
  return needs;
}

absl::StatusOr<consulpb::TxnReply> ExecuteTxn(const consulpb::Txn& txn, const CommandContext& context) {
  if (txn.operations_size() > kTxnOperationsMax) return errors::kTooManyOperations();
  KEEL_RETURN_IF_ERROR(context.authorize(NeedsOf(txn)));
  consulpb::TxnReply reply;
  TxnRun run(context, &reply);
  for (int i = 0; i < txn.operations_size(); ++i) {
    absl::Status status = run.Run(txn.operations(i));
    if (status.ok()) continue;
    if (!absl::IsAborted(status) && !absl::IsInvalidArgument(status)) return status;
    consulpb::TxnReply::Failure& failure = *reply.add_failures();
    failure.set_operation(static_cast<uint32_t>(i));
    failure.set_text(std::string(status.message()));
    failure.set_is_conflict(absl::IsAborted(status));
  }
  if (!reply.failures().empty()) {
    reply.clear_results();
    context.keys.DiscardChanges();
  } else if (!run.Finish()) {
    if (!txn.deletes_in_steps()) {
      return absl::InvalidArgumentError(
          "the trees have too many keys for one transaction; delete them with DELETE /v1/kv/PREFIX?recurse, which "
          "works in steps");
    }
    context.keys.MarkUnfinished();
  }
  // The release of a lock passes a full store, but must not bring a larger value into a full namespace.
  if (context.version >= kBoundedRulesVersion) context.keys.EnforceLimits();
  // A transaction may set a key and delete it again. The index that it reports must not go to a later write too.
  for (const Entry& entry : reply.results()) {
    if (context.keys.changes().empty() && std::cmp_equal(entry.modify_index(), context.keys.revision()))
      context.keys.Put(kSpentKey, "");
  }
  return reply;
}

}  // namespace keel::server::consul
