#include "server/member/start/earlier_starts.h"

#include <algorithm>

namespace keel::server {
namespace {

// The oldest ones stay, because a copy may start again and again while its original seldom does.
constexpr int kUnpublishedStartsMax = 256;

}  // namespace

void NoteStart(const storage::MemberIdentity& identity, uint64_t process, const storage::StateStore& store,
               joining::Record* record) {
  uint64_t published = 0;
  for (const storage::MemberRecord& member : store.members()) {
    if (member.directory.id == identity.directory_id) published = member.directory.starts;
  }
  auto& starts = *record->mutable_unpublished_starts();
  const auto is_obsolete = [&](const joining::Record::Start& start) {
    return start.count() <= published || start.count() >= identity.starts;
  };
  starts.erase(std::remove_if(starts.begin(), starts.end(), is_obsolete), starts.end());
  if (starts.size() >= kUnpublishedStartsMax) return;
  joining::Record::Start* const start = starts.Add();
  start->set_count(identity.starts);
  start->set_process(process);
}

std::map<uint64_t, uint64_t> EarlierProcesses(const joining::Record& record) {
  std::map<uint64_t, uint64_t> processes;
  for (const joining::Record::Start& start : record.unpublished_starts()) processes[start.count()] = start.process();
  return processes;
}

}  // namespace keel::server
