#include "server/upkeep/archive/known_log.h"

#include <algorithm>
#include <optional>
#include <utility>
#include "server/cluster/joining/layout.h"
#include "server/cluster/peer/ancestry.h"
#include "server/cluster/peer/marks.h"

namespace keel::server::archive {
namespace {

constexpr int kPastTermsMax = 1024;
constexpr size_t kPastAncestryBytesMax = 56u << 10;

// Decodes what DescribeLastWrite() has returned.
std::optional<joining::Ancestry> LastWriteIn(const FileHeader& file) {
  joining::Ancestry write;
  return write.ParseFromString(file.last_write) && write.terms_size() == 1 ? std::optional(write) : std::nullopt;
}

}  // namespace

joining::Past PastOf(joining::Ancestry ancestry, const joining::Layout& layout, bool has_accounts) {
  KeepNewestTerms(kPastTermsMax, &ancestry);
  if (ancestry.has_marks()) {
    ThinMarks(ancestry.mutable_marks());
    ancestry.mutable_marks()->clear_anchors();
  }
  while (ancestry.terms_size() > 1 && ancestry.ByteSizeLong() > kPastAncestryBytesMax)
    KeepNewestTerms(ancestry.terms_size() - 1, &ancestry);
  joining::Past past;
  *past.mutable_ancestry() = std::move(ancestry);
  for (const joining::Rollback& consent : ConsentsOf(layout)) *past.add_consents() = consent;
  if (layout.has_loaded()) *past.mutable_loaded() = layout.loaded();
  past.set_has_accounts(has_accounts);
  return past;
}

joining::Past PastIn(const FileHeader& file) {
  joining::Past past;
  if (!past.ParseFromString(file.past)) past.Clear();
  return past;
}

joining::Marks MarksIn(const FileHeader& file) {
  joining::Marks marks;
  if (!marks.ParseFromString(file.marks)) marks.Clear();
  if (!file.past.empty()) marks = MergeMarks(marks, PastIn(file).ancestry().marks());
  CutMarks(file.last.position.index, &marks);
  return marks;
}

bool HaveForkedWithinTerm(const FileHeader& a, const FileHeader& b) {
  if (a.last.position.term != b.last.position.term || a.leader_process == 0 || b.leader_process == 0) return false;
  if (a.leader_process != b.leader_process) return true;
  // These shortcuts save most of the decoding.
  if (a.last == b.first || a.last.position == b.last.position) return false;
  return FindFork(MarksIn(a), MarksIn(b)).has_value();
}

bool RulesOutEndOf(const joining::Ancestry& ancestry, const FileHeader& file, absl::Time committed_by) {
  return RulesOut(ancestry, LastEntryOf(file), file.leader_process, committed_by) ||
         FindFork(MarksIn(file), ancestry.marks()).has_value();
}

bool HasEndOf(const joining::Ancestry& ancestry, const FileHeader& file) {
  return HasEntry(ancestry, LastEntryOf(file), file.leader_process) && !RulesOutEndOf(ancestry, file);
}

std::string DescribeLastWrite(uint64_t index, const joining::Ancestry& ancestry, const Position& end) {
  const joining::Ancestry::Term* const term = FindTermAt(ancestry, index);
  if (term == nullptr || term->term() >= end.term) return "";
  joining::Ancestry write;
  *write.add_terms() = TermOf({raft::Term(term->term()), raft::Index(index)}, term->leader_process());
  *write.mutable_marks() = MarksOfEnd(index, ancestry.marks());
  return write.SerializeAsString();
}

uint64_t LastWriteIndexOf(const FileHeader& file) {
  const std::optional<joining::Ancestry> write = LastWriteIn(file);
  return write.has_value() ? EndOf(*write).index.value() : file.last.position.index;
}

bool HasWritesOf(const joining::Ancestry& ancestry, const FileHeader& file) {
  const std::optional<joining::Ancestry> write = LastWriteIn(file);
  return write.has_value() && HasEntry(ancestry, EndOf(*write), write->terms(0).leader_process()) &&
         !FindFork(write->marks(), ancestry.marks()).has_value();
}

bool HasNews(joining::Past earlier, joining::Past later) {
  for (joining::Past* const past : {&earlier, &later}) {
    if (auto& terms = *past->mutable_ancestry()->mutable_terms(); !terms.empty()) terms.rbegin()->clear_last_index();
    past->mutable_ancestry()->clear_marks();
  }
  return earlier.SerializeAsString() != later.SerializeAsString();
}

KnownLog::KnownLog(joining::Ancestry ancestry, const std::vector<joining::Rollback>& consents)
    : ancestry_(std::move(ancestry)) {
  for (const joining::Rollback& rollback : consents) {
    Consent& consent = consents_[rollback.revision()] = {.kept = ancestry_, .kept_revision = rollback.kept_revision()};
    CutAncestry(rollback.index(), &consent.kept);
    if (const auto& terms = consent.kept.terms(); !terms.empty() && terms.rbegin()->began_at() != 0)
      consent.time = absl::FromUnixMicros(terms.rbegin()->began_at());
    CutAncestry(KeptIndex(rollback, ancestry_), &consent.kept);
  }
}

KnownLog::KnownLog(const joining::Past& past)
    : KnownLog(past.ancestry(), {past.consents().begin(), past.consents().end()}) {}

bool KnownLog::Lacks(const FileHeader& file, absl::Time committed_by, uint64_t last_index) const {
  const Position& end = file.last.position;
  // A recovery has given up what follows its log, but not what that log had lost before.
  if (const auto consent = consents_.upper_bound(end.revision); consent != consents_.end())
    return RulesOutEndOf(consent->second.kept, file, committed_by);
  return end.index > last_index || RulesOutEndOf(ancestry_, file, committed_by);
}

bool KnownLog::OutlastsConsent(const ArchiveFile* file) const {
  const auto next = consents_.upper_bound(EndRevision(file));
  if (next == consents_.end() || file->is_base()) return false;  // A base does not say whether its writer has served.
  const Consent& consent = next->second;
  return (ServedTime(file) > consent.time || EndRevision(file) - consent.kept_revision >= kSkippedRevisionsMin) &&
         RulesOutEndOf(ancestry_, file->header);
}

}  // namespace keel::server::archive
