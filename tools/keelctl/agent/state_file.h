#pragma once

#include <set>
#include <vector>
#include "tools/keelctl/agent/host_change.h"

namespace keel::ctl::agent {

struct StoredChanges {
  std::vector<HostChange> wanted;
  std::vector<HostChange> waiting;
  std::string self;                    // See HostView::self().
  int64_t rollback_revision = 0;       // See WantedState::rollback_revision().
  bool is_renamed = false;             // The last run has had another node name.
  std::set<std::string> former_nodes;  // The nodes of earlier names may still be registered.
  std::string damage;                  // This is a line for the log if a part of the file could not be read.
};

// Keeps the agent's changes in the file `registrations` of --data-dir. The file has tokens, so only its owner can read
// it. Not thread-safe.
//
// The first line has the format's number and the SHA-256 of the rest. Each further line is a change, whose fields are
// escaped as in C and separated by tabs: "wanted" or "waiting", the Unix time in milliseconds, the path, the query, the
// body, and pairs of a header's name and value. A pair without a name is a check that the change still stands for.
// One line has "self", the node's name and the answer to agent/self instead, and one has "rollback" and a revision.
// A line with "former" has an earlier name of the node.
// Each of these lines begins with its own CRC-32C and a tab, so that damage costs no other line.
class StateFile {
 public:
  StateFile() = default;
  ~StateFile();
  StateFile(const StateFile&) = delete;
  StateFile& operator=(const StateFile&) = delete;

  // Creates and locks the folder, and returns what it has. With an empty `dir`, the file stays closed.
  absl::StatusOr<StoredChanges> Open(const std::string& dir, const std::string& node);
  bool is_open() const { return lock_ >= 0; }

  static std::string Line(const HostChange& change, bool is_waiting);
  std::string FirstLines(const std::string& self, int64_t rollback_revision) const;
  // Replaces the file durably, unless it has these lines already.
  absl::Status Write(const std::string& lines);

 private:
  int lock_ = -1;
  std::string node_;
  std::string former_lines_;
  std::string path_;
  std::string written_head_;
};

}  // namespace keel::ctl::agent
