#pragma once

// Reads what is left of one database of a state, and knows where it may lack something. It changes none of its files.

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "storage/salvage/damaged_table.h"
#include "storage/salvage/table_set.h"
#include "storage/state/meta_codec.h"
#include "storage/state/record_cursor.h"

namespace keel::storage {

// These are the changes in [from, to).
struct ChangeRange {
  ChangeId from;
  ChangeId to;
};

using MetaEntries = std::map<std::string, std::string, std::less<>>;

class DamagedState {
 public:
  // Without a usable manifest it is always all tables.
  enum class Tables { kListed, kAll };

  // Makes the directory `scratch`, which takes next to no space. The keys of encrypted files must apply to that.
  static absl::StatusOr<std::unique_ptr<DamagedState>> Open(const std::string& database, const std::string& scratch,
                                                            Tables which = Tables::kListed);

  // Goes back to an earlier flush that lies before all holes, if there is one that `is_usable`. It gets the position of
  // that flush, and the present one.
  absl::Status GoBackBeforeHoles(absl::FunctionRef<bool(AppliedPosition, AppliedPosition)> is_usable);

  // A record in a hole may be missing, or be back although compaction has removed it.
  std::unique_ptr<RecordCursor> Records() const {
    return std::make_unique<RecordCursor>(history_.NewIterator(), ChangeId());
  }
  const std::vector<ChangeRange>& holes() const { return holes_; }
  // Returns true if this state would have a record of `change`, unless compaction has removed it.
  bool Sees(ChangeId change) const;

  // With damage, an entry may be missing, older, or back although it was deleted.
  const MetaEntries& meta() const { return meta_; }
  bool has_sound_meta() const { return meta_gaps_.empty(); }
  // Returns true if nothing is known to be lost but the manifest, which alone could prove that.
  bool lacks_only_manifest() const { return lacks_manifest_ && has_sound_meta(); }
  bool MayLack(std::string_view meta_key) const;
  // Without sound meta this may be an earlier point.
  const std::optional<StatePoint>& point() const { return point_; }

  // Without sound meta the last revision may be unknown. It then lies between these two.
  Revision reached() const { return reached_; }
  Revision current() const { return current_; }
  // Compaction has removed no record of a later revision than this one.
  Revision compacted() const { return compacted_; }
  // This names the files that could not be read completely.
  const std::vector<std::string>& damaged_files() const { return damaged_files_; }
  std::string index_path() const { return scratch_ + "/files/index"; }

 private:
  absl::StatusOr<std::vector<ListedTable>> FindTables(const std::string& links, Tables which);
  // Returns the table's family, or an empty string if none of it can be read.
  absl::StatusOr<std::string> Probe(const std::string& links, const ListedTable& table);
  absl::StatusOr<MetaEntries> ReadMetaTables(const std::vector<ListedTable>& tables) const;
  absl::Status ReadMeta(const std::string& database);
  absl::Status FindRevisions();
  absl::Status JudgeUnlistedTables();

  TableProber prober_;
  TableSet history_;
  std::vector<TableGap> history_gaps_;
  std::vector<TableGap> meta_gaps_;
  std::vector<ChangeRange> holes_;
  MetaEntries meta_;
  std::optional<StatePoint> point_;
  Revision reached_{1};
  Revision current_{1};
  Revision compacted_;
  std::vector<std::string> damaged_files_;
  std::string scratch_;
  std::vector<ListedTable> meta_tables_;
  bool lacks_manifest_ = false;
};

// Returns true if a flush has completed a table of meta that the manifest does not have. Either a crash came just then,
// or the manifest has lost its end. It makes the directory `scratch`.
absl::StatusOr<bool> HasUnlistedFlush(const std::string& database, const std::string& scratch);

}  // namespace keel::storage
