#include "server/layers/zookeeper/node_locks.h"

#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/model/tree.h"

namespace keel::server::zookeeper {
namespace {

// A recipe's rule says which sequential children of a lock's node hold the lock. The others wait.
enum class Holding { kFirst, kUpToFirstWriter, kAll };

// The recipes are told apart by the text before a node's sequence number.
struct NodeRecipe {
  std::string_view mark;
  const char* kind;
  const char* role;
  Holding holding;
};
constexpr NodeRecipe kNodeRecipes[] = {
    {"__READ__", "read-write lock", "reader", Holding::kUpToFirstWriter},
    {"__rlock__", "read-write lock", "reader", Holding::kUpToFirstWriter},
    {"/read-", "read-write lock", "reader", Holding::kUpToFirstWriter},
    {"-read-", "read-write lock", "reader", Holding::kUpToFirstWriter},
    {"__WRIT__", "read-write lock", "writer", Holding::kFirst},
    {"write-", "read-write lock", "writer", Holding::kFirst},
    {"__lock__", "lock", "holder", Holding::kFirst},
    {"lock-", "lock", "holder", Holding::kFirst},
    {"latch-", "election", "leader", Holding::kFirst},
    {"/n_", "election", "leader", Holding::kFirst},
    {"-n_", "election", "leader", Holding::kFirst},
    {"-lease-", "semaphore", "holder", Holding::kAll},
    {"member_", "group", "holder", Holding::kAll},
    {"", "sequence", "holder", Holding::kFirst},
};

// REQUIRES: HasSequence(name).
const NodeRecipe& RecipeOf(std::string_view name) {
  name.remove_suffix(kSequenceDigits);
  return *std::ranges::find_if(kNodeRecipes, [name](const NodeRecipe& recipe) { return name.ends_with(recipe.mark); });
}

bool IsExclusiveNode(std::string_view name) { return HasSequence(name) && RecipeOf(name).holding == Holding::kFirst; }

// Returns whether the node is ephemeral.
bool DescribeNode(Overlay& keys, FoundPlace* place) {
  api::LockPlace& shown = place->shown;
  shown.set_key(PathOfNodeKey(place->stored_key));
  Data data;
  const Node node = LoadNode(keys, shown.key(), &data).value_or(NodeFacts()).node;
  shown.set_token(node.czxid);
  shown.set_note(data.value_or("").substr(0, kLockNoteBytesMax));
  shown.set_role(node.kind == Kind::kEphemeral ? "holder" : "other key");
  if (node.kind != Kind::kEphemeral) return false;
  shown.set_session(absl::StrCat("0x", absl::Hex(node.owner)));
  shown.set_lease(keys.Get(LeaseKey(node.owner)).value_or(Overlay::Stored()).lease);
  shown.set_breaking(shown.lease() == 0);
  return true;
}

absl::Status FindNodeQueue(const storage::KeyspaceReader& tree, const std::string& parent, FoundLock* lock) {
  const std::string prefix = ChildPrefix(parent);
  int64_t first = INT64_MAX;
  int64_t first_writer = INT64_MAX;
  KEEL_RETURN_IF_ERROR(tree.ForEach(prefix, PrefixEnd(prefix), [&](std::string_view key, const storage::KeyFacts&) {
    if (HasSequence(key)) first = std::min(first, SequenceOf(key));
    if (IsExclusiveNode(key)) first_writer = std::min(first_writer, SequenceOf(key));
    return true;
  }));
  KEEL_RETURN_IF_ERROR(
      tree.ForEach(prefix, PrefixEnd(prefix), [&](std::string_view key, const storage::KeyFacts& facts) {
        const int64_t number = SequenceOf(key);
        if (number < 0) return true;
        const Holding holding = RecipeOf(key).holding;
        lock->Add(key, facts, holding == Holding::kAll || number <= (holding == Holding::kFirst ? first : first_writer),
                  number);
        return true;
      }));
  Overlay keys(&tree);
  for (auto& [position, place] : lock->places) {
    const NodeRecipe& recipe = RecipeOf(place.stored_key);
    if (lock->kind.empty()) lock->kind = recipe.kind;
    if (DescribeNode(keys, &place)) place.shown.set_role(recipe.role);
    if (recipe.holding != Holding::kAll) place.rivals = prefix;
    place.is_rival = recipe.holding == Holding::kFirst ? HasSequence : IsExclusiveNode;
  }
  return keys.status();
}

class NodeLockSource final : public LockSource {
 public:
  std::string protocol() const override { return "zookeeper"; }

  absl::Status ForEachName(const LockReading& reading, VisitName visit) const override {
    if (!MayRead(reading)) return absl::OkStatus();
    Overlay keys(&reading.keys);
    keys.ForEach(kEphemeralsPrefix, [&](std::string_view rest) {
      const std::string_view path = rest.substr(std::min(rest.find('/'), rest.size()));
      visit(HasSequence(path) ? path.substr(0, std::max<size_t>(path.rfind('/'), 1)) : path);
      return true;
    });
    return keys.status();
  }

  absl::Status Find(const LockReading& reading, const std::string& name, FoundLock* lock) const override {
    if (!MayRead(reading) || !IsValidPath(name)) return absl::OkStatus();
    KEEL_ASSIGN_OR_RETURN(const std::optional<storage::KeyFacts> facts, reading.keys.Find(NodeKey(name)));
    Overlay keys(&reading.keys);
    const std::optional<NodeFacts> found = LoadNode(keys, name);
    if (!facts.has_value() || !found.has_value()) return keys.status();
    if (found->node.kind != Kind::kEphemeral) return FindNodeQueue(reading.keys, name, lock);
    lock->kind = "ephemeral node";
    lock->has_queue = false;
    lock->Add(NodeKey(name), *facts, /*holds=*/true, /*rank=*/0);
    DescribeNode(keys, &lock->places.begin()->second);
    return keys.status();
  }

  absl::Status ForEachKeyOfSession(const LockReading& reading, const FoundPlace& place,
                                   VisitName visit) const override {
    Overlay keys(&reading.keys);
    const int64_t session = LoadNode(keys, place.shown.key()).value_or(NodeFacts()).node.owner;
    keys.ForEach(EphemeralPrefix(session), [&](std::string_view path) {
      visit(path);
      return true;
    });
    return keys.status();
  }

 private:
  static bool MayRead(const LockReading& reading) { return reading.allows(NeedsOfPrefix(Access::kRead, kTreePrefix)); }
};

}  // namespace

const LockSource& NodeLocks() {
  static const NodeLockSource source;
  return source;
}

}  // namespace keel::server::zookeeper
