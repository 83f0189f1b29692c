#pragma once

// A leader that is set back with its memory goes on in the same term, so that only the contents of the entries show the
// fork. A mark is the digest of one committed entry. A member cannot keep them all, and does not know where a fork
// lies. But a peer with lost entries has fallen silent there. So a member keeps the marks just before its last entry,
// and those just after each anchor, which is its last entry at a peer's last message. Further away it keeps only those
// whose indexes have more and more trailing zero bits. The index with the most of them among the lost entries is then
// kept on both sides. These functions do no I/O.

#include <cstdint>
#include <optional>
#include "proto/joining.pb.h"
#include "raft/entry.h"

namespace keel::server {

inline constexpr int kMarksMax = 1024;
inline constexpr int kAnchorsMax = 256;

// Returns the index of the last mark, or zero.
uint64_t EndOf(const joining::Marks& marks);

bool HasOtherMark(const joining::Marks& marks, const raft::Entry& entry);

// Adds a committed entry. If its index has another digest, the member's data has been replaced, and only it counts.
void AddMark(const raft::Entry& entry, joining::Marks* marks);

// Moves the member's anchor forward to `index`.
void SetAnchor(uint64_t member_id, uint64_t index, joining::Marks* marks);

// Drops the marks that neither the end nor an anchor needs. At most kMarksMax are left.
void ThinMarks(joining::Marks* marks);

// Drops the marks and anchors after `last_index`.
void CutMarks(uint64_t last_index, joining::Marks* marks);

// Returns the few marks by which the log up to `last_index` can be compared with one that has an anchor before it.
joining::Marks MarksOfEnd(uint64_t last_index, joining::Marks marks);

// Returns what both say. REQUIRES: they have no fork.
joining::Marks MergeMarks(const joining::Marks& a, const joining::Marks& b);

// These return the lowest index at which the digests differ, and the highest one at which they are equal.
std::optional<uint64_t> FindFork(const joining::Marks& a, const joining::Marks& b);
std::optional<uint64_t> FindLastAgreement(const joining::Marks& a, const joining::Marks& b);

}  // namespace keel::server
