#include "server/member/start/overwritten_state.h"

#include <algorithm>
#include <map>
#include <sstream>
#include <utility>
#include <vector>
#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "base/small_file.h"
#include "base/status_macros.h"
#include "server/member/bootstrap.h"
#include "storage/disk.h"
#include "storage/state/later_state.h"

namespace keel::server {
namespace {

constexpr char kLaterMark[] = "/LATER";  // It has the term and the index of the last applied entry, as text.

using TermAndIndex = std::pair<uint64_t, uint64_t>;

// Returns the ends of the marked states by the names of their folders.
std::map<std::string, TermAndIndex> ReadLaterMarks(const std::string& state_dir) {
  std::map<std::string, TermAndIndex> marks;
  for (const std::string& name : storage::Disk::Real().List(state_dir).value_or(std::vector<std::string>())) {
    if (!name.starts_with(storage::kSetAsidePrefix)) continue;
    std::istringstream text(ReadSmallFile(absl::StrCat(state_dir, "/", name, kLaterMark)).value_or(""));
    if (TermAndIndex end; text >> end.first >> end.second) marks[name] = end;
  }
  return marks;
}

}  // namespace

absl::StatusOr<std::unique_ptr<storage::StateStore>> OpenBesideLaterStates(storage::DataDir& dir) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<storage::LaterState> states, storage::SetLaterStatesAside(dir.state_dir()));
  for (const storage::LaterState& state : states) {
    KEEL_LOG_WARN(
        "an older copy has been written over the state; the later state is kept (docs/outage.md, \"Older copies\")",
        {{"path", state.folder}, {"applied-index", state.applied.index}});
    KEEL_RETURN_IF_ERROR(storage::ReplaceFile(storage::Disk::Real(), state.folder + kLaterMark,
                                              absl::StrCat(state.applied.term, " ", state.applied.index, "\n")));
  }
  return OpenStore(dir);
}

void CompareWithLaterStates(const std::string& state_dir, Situation* found) {
  joining::Standing& own = found->own;
  const std::map<std::string, TermAndIndex> marks = ReadLaterMarks(state_dir);
  const auto furthest = std::ranges::max_element(marks, {}, [](const auto& mark) { return mark.second; });
  if (furthest == marks.end() || furthest->second <= LogEnd(own)) return;
  const auto [term, index] = furthest->second;
  own.set_later_state_index(index);
  own.set_later_state_folder(furthest->first);
  if (index > own.forgotten_index()) {
    own.set_forgotten_index(index);
    own.set_forgotten_term(term);
  }
  own.set_synced_index(std::max(own.synced_index(), index));
  // A damaged member does not vote anyway, and one that is set back has its cause already.
  if (!CanVote(own) || !HasState(own) || !found->damage.empty()) return;
  own.set_is_set_back(true);
  found->damage = absl::StrCat("the log ends with entry ", own.last_index(), ", but ", state_dir, "/", furthest->first,
                               " had reached entry ", index);
}

absl::Status PassOverLaterStates(const std::string& state_dir) {
  for (const auto& [name, end] : ReadLaterMarks(state_dir))
    KEEL_RETURN_IF_ERROR(storage::RemoveFile(storage::Disk::Real(), absl::StrCat(state_dir, "/", name, kLaterMark)));
  return absl::OkStatus();
}

}  // namespace keel::server
