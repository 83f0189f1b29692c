#include "server/cluster/joining/layout.h"

#include <algorithm>
#include <utility>
#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "storage/state/apply_batch.h"

namespace keel::server {
namespace {

constexpr int kClusterSizeMax = 9;
constexpr int kFormerFoundingsMax = 64;

// Puts the length of each run of digits in front of it.
std::string NameSortKey(std::string_view name) {
  std::string key;
  while (!name.empty()) {
    const size_t digits = std::min(name.find_first_not_of("0123456789"), name.size());
    if (digits > 0) absl::StrAppend(&key, absl::Dec(digits, absl::kZeroPad4));
    const size_t taken = std::max<size_t>(digits, 1);
    key += name.substr(0, taken);
    name.remove_prefix(taken);
  }
  return key;
}

}  // namespace

absl::Status CheckClusterSize(int64_t size) {
  if (size >= 1 && size <= kClusterSizeMax && size % 2 == 1) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "a cluster cannot have size ", size, "; choose 1, 3, 5, 7 or 9",
      size > 0 && size % 2 == 0 ? ", because an even size survives no more failures than the odd one below it" : ""));
}

bool NameLess(std::string_view a, std::string_view b) { return NameSortKey(a) < NameSortKey(b); }

joining::Layout LayoutOf(const storage::StateStore& store) {
  joining::Layout layout;
  if (!layout.ParseFromString(store.layout())) layout.Clear();  // The members publish their profiles again.
  return layout;
}

joining::Layout LayoutAfterRestore(const storage::StateStore& source,
                                   const std::optional<joining::Ancestry::Term>& archived_term) {
  joining::LoadedState loaded;
  for (const storage::MemberRecord& member : source.members()) {
    if (member.directory.id != 0 && loaded.directory_ids_size() < kClusterSizeMax)
      loaded.add_directory_ids(member.directory.id);
  }
  loaded.set_index(source.applied().index);
  loaded.set_revision(source.current_revision().value());
  if (archived_term.has_value()) *loaded.mutable_archived_term() = *archived_term;
  // A cluster whose members have never started holds only what it has loaded itself.
  if (loaded.directory_ids().empty()) loaded = LayoutOf(source).loaded();
  joining::Layout layout;
  if (!loaded.directory_ids().empty()) *layout.mutable_loaded() = std::move(loaded);
  return layout;
}

const joining::Profile& ProfileOf(const joining::Layout& layout, uint64_t member_id) {
  for (const joining::Profile& profile : layout.profiles()) {
    if (profile.member_id() == member_id) return profile;
  }
  return joining::Profile::default_instance();
}

std::vector<joining::Rollback> ConsentsOf(const joining::Layout& layout) {
  std::vector<joining::Rollback> consents(layout.earlier_consents().begin(), layout.earlier_consents().end());
  if (layout.rollback().id() != 0 && !layout.rollback().is_unasked()) consents.push_back(layout.rollback());
  return consents;
}

void AddRollback(const joining::Rollback& rollback, joining::Layout* layout) {
  constexpr int kEarlierConsentsMax = 16;
  const std::vector<joining::Rollback> consents = ConsentsOf(*layout);
  auto& earlier = *layout->mutable_earlier_consents();
  earlier.Assign(consents.begin(), consents.end());
  if (earlier.size() > kEarlierConsentsMax) earlier.erase(earlier.begin());
  *layout->mutable_rollback() = rollback;
}

std::optional<joining::LayoutChange> MissingFromLayout(const joining::Layout& layout, const joining::Profile& own,
                                                       const std::vector<uint64_t>& former_foundings) {
  joining::LayoutChange change;
  const joining::Profile& known = ProfileOf(layout, own.member_id());
  if (known.zone() != own.zone() || known.leader_rank() != own.leader_rank() ||
      known.declared_size() != own.declared_size()) {
    *change.mutable_profile() = own;
    return change;
  }
  for (const uint64_t founding : former_foundings) {
    if (absl::c_linear_search(layout.former_foundings(), founding)) continue;
    change.set_former_founding(founding);
    return change;
  }
  return std::nullopt;
}

command::Command LayoutCommand(const joining::LayoutChange& change) {
  command::Command command;
  command.set_internal(true);
  command.mutable_lease_checkpoint();
  command.set_layout_change(change.SerializeAsString());
  return command;
}

void ChangeLayout(const joining::LayoutChange& change, uint64_t index,
                  const std::vector<storage::MemberRecord>& members, joining::Layout* layout) {
  if (change.has_size()) {
    layout->set_size(change.size());
    layout->set_declared_at(index);  // The command overrules settings that only some members have changed so far.
  }
  if (change.has_declared_size() && change.declared_size() != layout->declared_size()) {
    layout->set_size(change.declared_size());
    layout->set_declared_size(change.declared_size());
    layout->set_declared_at(index);
  }
  if (change.grace_ends() != 0 && change.grace_ends() == layout->rollback().index())
    layout->mutable_rollback()->clear_grace_millis();
  auto& former = *layout->mutable_former_foundings();
  if (change.has_former_founding() && std::count(former.begin(), former.end(), change.former_founding()) == 0) {
    if (former.size() >= kFormerFoundingsMax) former.erase(former.begin());
    former.Add(change.former_founding());
  }
  const joining::Layout before = *layout;
  layout->clear_profiles();
  for (const storage::MemberRecord& member : members) {
    const joining::Profile& known = ProfileOf(before, member.id);
    joining::Profile profile = change.profile().member_id() == member.id ? change.profile() : known;
    profile.set_declared_at(profile.declared_size() == known.declared_size() ? known.declared_at() : index);
    if (profile.member_id() != 0) *layout->add_profiles() = std::move(profile);
  }
}

absl::Status ApplyLayoutChange(const command::Command& command, uint64_t index, storage::ApplyBatch* batch) {
  joining::LayoutChange change;
  if (!change.ParseFromString(command.layout_change()))
    return absl::InvalidArgumentError("the change of the layout is malformed");
  const std::vector<storage::MemberRecord> members = batch->Members();
  batch->EditLayout([&](std::string* bytes) {
    joining::Layout layout;
    if (!layout.ParseFromString(*bytes)) layout.Clear();
    ChangeLayout(change, index, members, &layout);
    *bytes = layout.SerializeAsString();
  });
  return absl::OkStatus();
}

}  // namespace keel::server
