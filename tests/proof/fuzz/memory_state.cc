#include "tests/proof/fuzz/memory_state.h"

#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/check.h"
#include "server/store/apply/command_executor.h"
#include "storage/state/auth_book.h"
#include "tests/support/families.h"

namespace keel::fuzz {

std::unique_ptr<storage::StateStore> OpenState(const std::shared_ptr<storage::MemoryMedium>& medium) {
  auto store = storage::StateStore::Open({.dir = "/state", .value_cache_bytes = 64u << 10, .medium = medium});
  KEEL_CHECK_OK(store);
  return *std::move(store);
}

etcdserverpb::RangeResponse AllPairs(const storage::StateStore& store) {
  etcdserverpb::RangeRequest everything;
  everything.set_range_end(std::string(1, '\0'));
  etcdserverpb::RangeResponse pairs;
  KEEL_CHECK_OK(store.View().Range(everything, &pairs));
  return pairs;
}

std::string DescribeState(const storage::StateStore& store) {
  std::string out = absl::StrCat("revision ", store.current_revision().value(), " compacted ",
                                 store.compact_revision().value(), " pairs ", AllPairs(store).SerializeAsString());
  const auto hash = store.HashKv(storage::Revision(0));
  KEEL_CHECK_OK(hash);
  absl::StrAppend(&out, " hash ", hash->hash);
  for (const storage::LeaseRecord& lease : store.Leases()) {
    absl::StrAppend(&out, " lease ", lease.id.value(), " ", lease.granted_ttl, " ", lease.remaining_ttl, " ",
                    absl::StrJoin(store.LeaseKeys(lease.id), ","));
  }
  for (const etcdserverpb::AlarmMember& alarm : store.alarms())
    absl::StrAppend(&out, " alarm ", alarm.SerializeAsString());
  for (const storage::MemberRecord& member : store.members()) {
    absl::StrAppend(&out, " member ", member.name, " ", absl::StrJoin(member.client_urls, ","));
  }
  const std::shared_ptr<const storage::AuthBook> auth = store.auth();
  absl::StrAppend(&out, " auth ", auth->settings().SerializeAsString());
  for (const std::string& name : auth->UserNames()) absl::StrAppend(&out, auth->FindUser(name)->SerializeAsString());
  for (const std::string& name : auth->RoleNames()) absl::StrAppend(&out, auth->FindRole(name)->SerializeAsString());
  return out;
}

void CheckStateSurvivesRestart(std::unique_ptr<storage::StateStore> store,
                               const std::shared_ptr<storage::MemoryMedium>& medium) {
  const std::string before = DescribeState(*store);
  while (store->HasToCompact()) KEEL_CHECK_OK(store->CompactStep(1000));
  KEEL_CHECK_OK(store->Close());
  store.reset();
  const std::string after = DescribeState(*OpenState(medium));
  KEEL_CHECK(after == before) << "\n" << absl::CHexEscape(before) << "\n" << absl::CHexEscape(after);
}

bool ApplyFamilyCommand(const command::FamilyCommand& family, storage::StateStore* store) {
  command::Command command;
  *command.mutable_family() = family;
  server::CommandExecutor executor({.families = server::TestFamilies()}, store);
  const storage::AppliedPosition position{store->applied().index + 1, 1};
  storage::ApplyBatch batch = store->BeginBatch();
  batch.BeginEntry(position);
  server::ApplyResult result;
  server::ApplyEffects effects;
  KEEL_CHECK_OK(
      executor.Execute(command, position, server::CommandExecutor::Response::kWanted, &batch, &result, &effects));
  batch.EndEntry();
  KEEL_CHECK(result.status.ok() || batch.revision() == store->current_revision());
  KEEL_CHECK_OK(batch.Commit());
  return result.status.ok();
}

}  // namespace keel::fuzz
