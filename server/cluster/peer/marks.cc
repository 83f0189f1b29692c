#include "server/cluster/peer/marks.h"

#include <algorithm>
#include <iterator>
#include <vector>
#include "base/crc32c.h"

namespace keel::server {
namespace {

using joining::Marks;

// A command begins with its request id, which a resumed process does not repeat. The digest covers no user's data.
constexpr size_t kMarkedBytes = 10;
// A mark stays while its distance is at most this many times its index's lowest set bit.
constexpr uint64_t kMarkReach = 16;
constexpr uint64_t kMarkReachOfEnd = 2;

uint32_t DigestOf(const raft::Entry& entry) { return Crc32c(entry.payload.view().substr(0, kMarkedBytes)); }

bool IsInReach(uint64_t index, uint64_t distance, uint64_t reach) {
  return (distance + reach - 1) / reach <= (index & (~index + 1));
}

// The removed elements stay allocated, so that the next marks cost no allocation.
template <typename Element, typename Test>
void KeepIf(google::protobuf::RepeatedPtrField<Element>* elements, Test keeps) {
  int kept = 0;
  for (int i = 0; i < elements->size(); ++i) {
    if (keeps(elements->Get(i))) elements->SwapElements(kept++, i);
  }
  while (elements->size() > kept) elements->RemoveLast();
}

void ThinWithReach(uint64_t reach, Marks* marks) {
  std::vector<uint64_t> anchors;
  for (const Marks::Anchor& anchor : marks->anchors()) anchors.push_back(anchor.index());
  std::ranges::sort(anchors);
  uint64_t reached = 0;
  KeepIf(marks->mutable_marks(), [&, end = EndOf(*marks)](const Marks::Mark& mark) {
    if (mark.index() <= reached || mark.index() > end) return false;  // A peer has sent them out of order.
    reached = mark.index();
    const auto next = std::ranges::lower_bound(anchors, mark.index());
    return IsInReach(mark.index(), end - mark.index(), reach) ||
           (next != anchors.begin() && IsInReach(mark.index(), mark.index() - *std::prev(next), reach));
  });
}

void DropOldestAnchor(Marks* marks) {
  auto& anchors = *marks->mutable_anchors();
  anchors.erase(std::ranges::min_element(anchors, {}, &Marks::Anchor::index));
}

// Returns the mark with this index, or null.
const Marks::Mark* FindMark(uint64_t index, const Marks& marks) {
  const auto found = std::ranges::lower_bound(marks.marks(), index, {}, &Marks::Mark::index);
  return found != marks.marks().end() && found->index() == index ? &*found : nullptr;
}

}  // namespace

uint64_t EndOf(const Marks& marks) { return marks.marks().empty() ? 0 : marks.marks().rbegin()->index(); }

bool HasOtherMark(const Marks& marks, const raft::Entry& entry) {
  const uint64_t index = entry.id.index.value();
  const Marks::Mark* const known = index <= EndOf(marks) ? FindMark(index, marks) : nullptr;
  return known != nullptr && known->digest() != DigestOf(entry);
}

void AddMark(const raft::Entry& entry, Marks* marks) {
  if (HasOtherMark(*marks, entry)) marks->Clear();
  if (entry.id.index.value() <= EndOf(*marks)) return;
  Marks::Mark& mark = *marks->add_marks();
  mark.set_index(entry.id.index.value());
  mark.set_digest(DigestOf(entry));
}

void SetAnchor(uint64_t member_id, uint64_t index, Marks* marks) {
  auto& anchors = *marks->mutable_anchors();
  const auto known = std::ranges::find(anchors, member_id, &Marks::Anchor::member_id);
  Marks::Anchor& anchor = known != anchors.end() ? *known : *anchors.Add();
  anchor.set_member_id(member_id);
  anchor.set_index(std::max(anchor.index(), index));
  if (anchors.size() > kAnchorsMax) DropOldestAnchor(marks);
}

void ThinMarks(Marks* marks) {
  uint64_t reach = kMarkReach;
  ThinWithReach(reach, marks);
  while (marks->marks_size() > kMarksMax && !marks->anchors().empty()) {
    if (reach == 1) DropOldestAnchor(marks);
    reach = std::max<uint64_t>(reach / 2, 1);
    ThinWithReach(reach, marks);
  }
}

void CutMarks(uint64_t last_index, Marks* marks) {
  const auto is_kept = [last_index](const auto& each) { return each.index() <= last_index; };
  KeepIf(marks->mutable_marks(), is_kept);
  KeepIf(marks->mutable_anchors(), is_kept);
}

Marks MarksOfEnd(uint64_t last_index, Marks marks) {
  marks.clear_anchors();
  CutMarks(last_index, &marks);
  ThinWithReach(kMarkReachOfEnd, &marks);
  return marks;
}

Marks MergeMarks(const Marks& a, const Marks& b) {
  Marks merged;
  std::set_union(a.marks().begin(), a.marks().end(), b.marks().begin(), b.marks().end(),
                 google::protobuf::RepeatedFieldBackInserter(merged.mutable_marks()),
                 [](const Marks::Mark& one, const Marks::Mark& other) { return one.index() < other.index(); });
  for (const Marks* const each : {&a, &b}) {
    for (const Marks::Anchor& anchor : each->anchors()) SetAnchor(anchor.member_id(), anchor.index(), &merged);
  }
  return merged;
}

std::optional<uint64_t> FindFork(const Marks& a, const Marks& b) {
  for (const Marks::Mark& mark : a.marks()) {
    const Marks::Mark* const other = FindMark(mark.index(), b);
    if (other != nullptr && other->digest() != mark.digest()) return mark.index();
  }
  return std::nullopt;
}

std::optional<uint64_t> FindLastAgreement(const Marks& a, const Marks& b) {
  for (auto mark = a.marks().rbegin(); mark != a.marks().rend(); ++mark) {
    const Marks::Mark* const other = FindMark(mark->index(), b);
    if (other != nullptr && other->digest() == mark->digest()) return mark->index();
  }
  return std::nullopt;
}

}  // namespace keel::server
