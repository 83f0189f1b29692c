#pragma once

// Decides what an undo does with each key, and keeps the writes until the user has agreed.

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "keel/types.h"
#include "tools/keelctl/scratch_file.h"

namespace keel::ctl {

// What an undo may do besides restoring deleted keys.
struct UndoRules {
  bool overwrite = false;
  bool delete_new = false;
  bool drop_ended_leases = false;
};

enum class UndoVerdict { kSame, kRestore, kOverwrite, kDelete, kKeepChanged, kKeepNew, kSkipLeased };

// `past` and `now` are the key's pair at the target and at present; one may be null. `lease_has_ended` is about `past`.
UndoVerdict DecideUndo(const KeyValue* past, const KeyValue* now, bool lease_has_ended, const UndoRules& rules);

struct UndoWrite {
  std::string key = {};
  std::string value = {};
  LeaseId lease = 0;
  bool deletes = false;
  int64_t seen_revision = 0;  // The write is made only if the key still has this mod revision; 0 if it is absent.
};

// A list of writes in a temporary file. It takes no memory, and survives a compaction while the user reads the preview.
class UndoPlan {
 public:
  explicit UndoPlan(ScratchFile file) : file_(std::move(file)) {}

  int64_t size() const { return size_; }
  absl::Status Add(const UndoWrite& write);
  // Ends the adding. Next() may then be called size() times.
  absl::Status Rewind();
  absl::StatusOr<UndoWrite> Next();

 private:
  ScratchFile file_;
  int64_t size_ = 0;
};

}  // namespace keel::ctl
