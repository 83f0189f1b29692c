// Input: records of ZooKeeper's requests, from their type on. After the letter c come a command's bytes.

#include "base/check.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/layers/zookeeper/model/family.h"
#include "server/layers/zookeeper/port/reads.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/memory_state.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace zookeeper_request_target {

namespace zk = server::zookeeper;

constexpr int64_t kSession = 7, kConnection = 9;

bool Apply(const zk::Command& command, storage::StateStore* store) {
  return ApplyFamilyCommand(zk::ToFamilyRequest(command).command, store);
}

// Returns the number of ephemeral nodes.
size_t CheckTree(const storage::StateStore& store) {
  const storage::ReadView view = store.View();
  server::Overlay keys(&view);
  std::map<zk::Kind, size_t> kinds;
  for (const std::string& name : keys.Below(zk::kNodePrefix)) {
    const std::string path = zk::PathOfNodeKey(zk::kNodePrefix + name);
    const zk::NodeFacts facts = zk::LoadNode(keys, path).value_or(zk::NodeFacts{.children = {.count = -1}});
    KEEL_CHECK(zk::IsValidPath(path) && keys.Has(zk::NodeKey(zk::ParentOf(path)))) << path;
    KEEL_CHECK(facts.children.count == std::ssize(keys.Below(zk::ChildPrefix(path)))) << path;
    ++kinds[facts.node.kind];
  }
  for (const std::string& path : keys.Below(zk::ChildrenKey("/")))
    KEEL_CHECK(keys.Has(zk::NodeKey("/" + path))) << path;
  KEEL_CHECK_EQ(kinds[zk::Kind::kContainer] + kinds[zk::Kind::kTtl], keys.Below(zk::kPerishablePrefix).size());
  KEEL_CHECK_EQ(kinds[zk::Kind::kEphemeral], keys.Below(zk::kEphemeralsPrefix).size());
  KEEL_CHECK(AllPairs(store).count() == std::ssize(keys.Below(zk::kTreePrefix)));
  return kinds[zk::Kind::kEphemeral];
}

bool Run(std::string_view input) {
  const auto store = OpenState(std::make_shared<storage::MemoryMedium>());
  KEEL_CHECK(Apply(zk::Connect{{kSession, kConnection, 4000}}, store.get()));
  const zk::Identities client = {{"ip", "10.0.0.1"}, {"digest", "u:h"}};
  std::vector<zk::Command> commands;
  bool has_all_parsed = true;
  for (const std::string& record : SplitRecords(input)) {
    zk::Request request;
    if (std::optional<zk::Command> command =
            record.starts_with('c') ? zk::ParseCommand(record.substr(1)) : std::nullopt) {
      commands.push_back(*std::move(command));
    } else if (zk::ParseRequest(record, &request) != zk::Error::kOk) {
      has_all_parsed = false;
    } else if (zk::IsWrite(request.type)) {
      KEEL_CHECK(Apply(zk::Writes{kSession, kConnection, 1, client, {record, record}}, store.get()));
    } else {
      KEEL_CHECK_OK(
          zk::ExecuteRead(request, {store->View(), client, kSession, [](size_t bytes) { return bytes < 200; }}));
    }
  }
  CheckTree(*store);
  KEEL_CHECK(Apply(zk::EndSession{kSession, kConnection}, store.get()) && CheckTree(*store) == 0);
  // Root can store any records, which need not form a tree but must not stop a member.
  for (const zk::Command& command : commands) Apply(command, store.get());
  return has_all_parsed;
}

std::vector<std::string> Seeds() {
  using zk::Encode, zk::Op;
  using Step = zk::Replace::Step;
  const std::string a = "/a", b = "/a/b", end = Encode(-1, true, -1);
  const zk::Acl open = zk::UnpackAcl(""), own = {{31, {"auth", ""}}, {1, {"ip", "10.0.0.0/8"}}};
  const std::string create = Encode(Op::kCreateContainer, a, a, open, 4);
  const auto command = [](const zk::Command& body) { return "c" + zk::EncodeCommand(body); };
  return {JoinRecords({create, Encode(Op::kCreate2, b, zk::Data(), own, 3),
                       Encode(Op::kCreateTtl, b, a, open, 5, int64_t{9}), Encode(Op::kSetAcl, b, own, 0),
                       Encode(Op::kGetAcl, b), Encode(Op::kGetChildren2, a, true), Encode(Op::kGetEphemerals, a),
                       Encode(Op::kDelete, b, -1)}),
          JoinRecords({create,
                       Encode(Op::kMulti, Op::kDelete, false, -1, a, 0, Op::kCreate, false, -1, a, a, own, 1,
                              Op::kSetData, false, -1, a, b, 0) +
                           end,
                       Encode(Op::kMultiRead, Op::kGetData, false, -1, a, false) + end,
                       Encode(Op::kGetAllChildrenNumber, a)}),
          JoinRecords({command(zk::Replace{1, Step::kClose}), command(zk::Replace{1, Step::kClear}),
                       command(zk::Replace{1, Step::kOpen, {{"/"}, {b, {.kind = zk::Kind::kTtl}}}, {{2, 3, 4000}}, 99}),
                       command(zk::Connect{{2, 4, 4000}, true}), command(zk::Writes{2, 4, 5, {}, {create}}),
                       command(zk::Sweep{9, {b}}), command(zk::EndSession{2, 4})})};
}

}  // namespace zookeeper_request_target

Target ZooKeeperRequestTarget() {
  return {"zookeeper_request", &zookeeper_request_target::Seeds, &zookeeper_request_target::Run};
}

}  // namespace keel::fuzz
