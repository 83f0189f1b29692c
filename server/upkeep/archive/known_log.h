#pragma once

// The files alone cannot show whether writes before a gap are the cluster's past or a branch that it has lost. A
// member's ancestry can, so its bases carry that (FileHeader::past). There is no I/O.

#include <cstdint>
#include <map>
#include <string>
#include <vector>
#include "proto/joining.pb.h"
#include "server/upkeep/archive/file_facts.h"

namespace keel::server::archive {

// The result fits into a header, so it may lack the oldest terms.
joining::Past PastOf(joining::Ancestry ancestry, const joining::Layout& layout, bool has_accounts);

// Returns an empty one if the header has none that can be decoded.
joining::Past PastIn(const FileHeader& file);

// Returns the header's marks up to its last entry, with those of its past.
joining::Marks MarksIn(const FileHeader& file);

// Returns true if the two files end in one term, but on different sides.
bool HaveForkedWithinTerm(const FileHeader& a, const FileHeader& b);

// Returns true if the file's last entry, which was committed by that time, is not one of the ancestry's.
bool RulesOutEndOf(const joining::Ancestry& ancestry, const FileHeader& file,
                   absl::Time committed_by = absl::InfiniteFuture());

// Returns true if the ancestry has an entry with that one's id from the same leader, and nothing speaks against it.
bool HasEndOf(const joining::Ancestry& ancestry, const FileHeader& file);

// Returns the FileHeader::last_write of a file with this `end`, whose log has no client's write after the entry
// `index`.
std::string DescribeLastWrite(uint64_t index, const joining::Ancestry& ancestry, const Position& end);
// Returns an index after which the file's log has no client's write.
uint64_t LastWriteIndexOf(const FileHeader& file);
// Returns true if the header shows that the ancestry has all its clients' writes, whichever other entries it lacks.
bool HasWritesOf(const joining::Ancestry& ancestry, const FileHeader& file);

// Returns true if `later` has more news than further entries of the same term.
bool HasNews(joining::Past earlier, joining::Past later);

// A member's log, and the places at which the operator has accepted that it goes on without later entries.
class KnownLog {
 public:
  KnownLog(joining::Ancestry ancestry, const std::vector<joining::Rollback>& consents);
  explicit KnownLog(const joining::Past& past);

  const joining::Ancestry& ancestry() const { return ancestry_; }

  // Returns true if the log has lost the file's last entry without consent. That entry was committed by the time
  // `committed_by`, and the log has ended at `last_index` since.
  bool Lacks(const FileHeader& file, absl::Time committed_by = absl::InfiniteFuture(),
             uint64_t last_index = UINT64_MAX) const;

  // Returns true if a consent has given up the file's side, but cannot have meant its last entry: that side has served
  // since, or has had a recovery of its own. A fast clock can cause this too.
  bool OutlastsConsent(const ArchiveFile* file) const;

 private:
  struct Consent {
    joining::Ancestry kept;  // This is the part from before the outage.
    int64_t kept_revision = 0;
    absl::Time time = absl::InfiniteFuture();
  };

  joining::Ancestry ancestry_;
  std::map<int64_t, Consent> consents_;  // The key is the revision to which the cluster has skipped.
};

}  // namespace keel::server::archive
