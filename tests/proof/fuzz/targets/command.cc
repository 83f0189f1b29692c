// Input: records, each a command that a peer forwards to the leader. Two replicas apply the accepted commands: one
// singly and with responses, the other in one batch.

#include <google/protobuf/text_format.h>

#include "base/check.h"
#include "server/store/apply/applier.h"
#include "server/store/apply/command_executor.h"
#include "server/store/apply/parse_command.h"
#include "server/store/apply/request_check.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/memory_state.h"
#include "tests/proof/fuzz/mutation.h"
#include "tests/proof/fuzz/target.h"
#include "tests/support/families.h"

namespace keel::fuzz {
namespace command_target {

using Response = server::CommandExecutor::Response;

struct Replica {
  Replica() : store(OpenState(medium)), executor({.families = server::TestFamilies()}, store.get()) {
    KEEL_CHECK_OK(store->Bootstrap({.cluster_id = 1, .members = {{.id = 1, .peer_urls = {"http://n1:2380"}}}}));
  }

  void Apply(std::span<const command::Command> commands, Response response) {
    storage::AppliedPosition position = store->applied();
    storage::ApplyBatch batch = store->BeginBatch();
    executor.BeginBatch();
    for (const command::Command& command : commands) {
      ++position.index;
      batch.BeginEntry(position);
      const int64_t before = batch.revision().value();
      server::ApplyResult result;
      server::ApplyEffects effects;
      const absl::Status executed = executor.Execute(command, position, response, &batch, &result, &effects);
      KEEL_CHECK(executed.ok()) << "this entry would end every member: " << executed << " "
                                << command.ShortDebugString();
      KEEL_CHECK(result.revision == before || (result.status.ok() && result.revision == before + 1) ||
                 (command.has_migration() && result.revision > before));
      answers.push_back(result.status);
      batch.EndEntry();
    }
    KEEL_CHECK_OK(batch.Commit());
  }

  const std::shared_ptr<storage::MemoryMedium> medium = std::make_shared<storage::MemoryMedium>();
  std::unique_ptr<storage::StateStore> store;
  server::CommandExecutor executor;
  std::vector<absl::Status> answers;
};

bool Run(std::string_view input) {
  Replica one_by_one;
  const auto leader =
      server::Applier::Create({.families = server::TestFamilies()}, one_by_one.store.get(), nullptr, nullptr, nullptr);
  const std::vector<std::string> records = SplitRecords(input);
  std::vector<command::Command> commands;
  for (const std::string& record : records) {
    if (!leader->Accepts(raft::Payload(record))) continue;
    command::Command& command = commands.emplace_back();
    KEEL_CHECK(server::ParseCommand(record, &command));
    // Also fuzz CheckTxn(), with which a member validates a client's transaction.
    const absl::Status checked = server::CheckTxn(command.txn(), 8);
    KEEL_CHECK(checked.ok() || absl::IsInvalidArgument(checked)) << checked;
    one_by_one.Apply({&command, 1}, Response::kWanted);
  }
  if (commands.empty()) return false;
  Replica together;
  together.Apply(commands, Response::kUnread);
  KEEL_CHECK(one_by_one.answers == together.answers);
  KEEL_CHECK(DescribeState(*one_by_one.store) == DescribeState(*together.store));
  KEEL_CHECK_EQ(one_by_one.store->hash_samples().back().hash, together.store->hash_samples().back().hash);
  CheckStateSurvivesRestart(std::move(together.store), together.medium);
  return commands.size() == records.size();
}

void MutateRecord(std::string* record, Random* random) {
  command::Command command;
  MutateEncodedField(&command, 0, record, random);
}

std::string Encode(const std::vector<std::string>& texts) {
  std::vector<std::string> records;
  for (const std::string& text : texts) {
    command::Command command;
    KEEL_CHECK(google::protobuf::TextFormat::ParseFromString(text, &command)) << text;
    records.push_back(command.SerializeAsString());
  }
  return JoinRecords(records);
}

std::vector<std::string> Seeds() {
  const std::string txn = R"(
      txn { compare { target: VALUE key: "a" range_end: "c" result: GREATER value: "" }
            compare { target: MOD key: "b" result: LESS mod_revision: 9 }
            success { request_range { key: "a" range_end: "\0" revision: 2 limit: 1 sort_target: VALUE } }
            success { request_txn { success { request_put { key: "a" ignore_value: true prev_kv: true } } } }
            success { request_delete_range { key: "b" range_end: "c" prev_kv: true } }
            failure { request_put { key: "c" } } })";
  return {
      Encode({R"(request_id: 1 put { key: "a" value: "1" })", R"(put { key: "b" value: "2" })", txn,
              "compaction { revision: 3 }", R"(delete_range { key: "a" })"}),
      Encode({"migration { driver: 1 claim { epoch: 1 } }",
              R"(migration { driver: 1 sequence: 1 accounts { users { name: "a" roles: "b" } roles { name: "b" } } })",
              R"(migration { driver: 1 sequence: 2 changes { snapshot_compact_revision: 5 ends_snapshot: true
                   changes { kv { key: "a" create_revision: 2 mod_revision: 3 version: 2 lease: 1 } sub: 2 }
                   changes { kv { key: "b" mod_revision: 5 } } } })",
              R"(migration { driver: 1 sequence: 3 changes { ends_revision: true
                   changes { kv { key: "b" create_revision: 6 mod_revision: 6 version: 1 } }
                   changes { kv { key: "b" mod_revision: 6 } sub: 1 } } })",
              R"(put { key: "a" })", "migration { driver: 1 sequence: 4 compact_revision: 6 }",
              "migration { driver: 1 sequence: 5 open { revision: 6 lease_id_deltas: 1 lease_ttls: 5 } }",
              "lease_revoke { ID: 1 }"}),
      Encode({"lease_grant { ID: 1 TTL: 5 }", "lease_grant { ID: 2 TTL: 5 }", R"(put { key: "a" lease: 1 })",
              R"(put { key: "b" lease: 2 })", "lease_checkpoint { term: 1 leases { id: 1 remaining_ttl: 3 } }",
              "lease_expire { term: 1 leases { id: 2 grant_index: 3 } }", "lease_revoke { ID: 1 }"}),
      Encode(
          {"alarm { action: ACTIVATE memberID: 1 alarm: NOSPACE } by_hand: true", R"(put { key: "a" })",
           "alarm { action: DEACTIVATE memberID: 1 alarm: NOSPACE }",
           "lease_checkpoint {} version_change { observed { member_id: 1 version: 2 } }",
           "lease_checkpoint {} version_change { downgrade_target: 1 }",
           R"(member_attributes { member_id: 1 name: "n1" client_urls: "http://n1:2379" directory_id: 2 starts: 1 })"}),
      Encode(
          {R"(auth { operation: ADD_USER user: "root" password_hash: "hash" })",
           R"(auth { operation: GRANT_ROLE user: "root" role: "root" })", R"(auth { operation: ADD_USER user: "a" })",
           R"(auth { operation: ADD_ROLE role: "b" })", R"(auth { operation: GRANT_ROLE user: "a" role: "b" })",
           R"(auth { operation: GRANT_PERMISSION role: "b" permission { permType: READWRITE key: "a" range_end: "d" } })",
           "auth { operation: ENABLE }", R"(caller { user: "a" proof: CERTIFICATE } )" + txn,
           R"(caller { user: "root" proof: TOKEN revision: 8 } auth { operation: DELETE_ROLE role: "b" })"}),
  };
}

}  // namespace command_target

Target CommandTarget() {
  return {"command", &command_target::Seeds, &command_target::Run, &command_target::MutateRecord};
}

}  // namespace keel::fuzz
