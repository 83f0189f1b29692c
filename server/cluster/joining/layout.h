#pragma once

// The layout is the replicated record of a cluster's wanted size and of its members' zones.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "absl/status/status.h"
#include "proto/command.pb.h"
#include "proto/joining.pb.h"
#include "storage/state/state_store.h"

namespace keel::server {

// Returns kInvalidArgument unless `size` is odd and from 1 to 9.
absl::Status CheckClusterSize(int64_t size);

// Orders members' names so that numbers count by value: keel-9 comes before keel-10.
bool NameLess(std::string_view a, std::string_view b);

joining::Layout LayoutOf(const storage::StateStore& store);
// Returns the first layout of a cluster that is restored from `source`. `archived_term` is as in LoadedState.
joining::Layout LayoutAfterRestore(const storage::StateStore& source,
                                   const std::optional<joining::Ancestry::Term>& archived_term);
// Returns an empty profile if the member has published none.
const joining::Profile& ProfileOf(const joining::Layout& layout, uint64_t member_id);

// Returns the last rollbacks with which an operator has given entries up, oldest first. That of a restore begins a new
// log, and so gives up none of its entries.
std::vector<joining::Rollback> ConsentsOf(const joining::Layout& layout);
// Makes `rollback` the last one.
void AddRollback(const joining::Rollback& rollback, joining::Layout* layout);

// Returns the next change that a member with this profile and these recoveries has to propose, if any.
std::optional<joining::LayoutChange> MissingFromLayout(const joining::Layout& layout, const joining::Profile& own,
                                                       const std::vector<uint64_t>& former_foundings);

// Wraps `change` in an internal command that older versions apply as a no-op.
command::Command LayoutCommand(const joining::LayoutChange& change);

// Applies the change of log entry `index`, and drops the profiles of those who are not among `members`.
void ChangeLayout(const joining::LayoutChange& change, uint64_t index,
                  const std::vector<storage::MemberRecord>& members, joining::Layout* layout);
// Does the same for a command of LayoutCommand().
absl::Status ApplyLayoutChange(const command::Command& command, uint64_t index, storage::ApplyBatch* batch);

}  // namespace keel::server
