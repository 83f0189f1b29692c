#pragma once

// An archive can show that a data directory is an older copy, as the note of its volumes does: it then has entries that
// this very directory has applied after the last start that it remembers. Unlike the note, the archive outlasts the
// rollback of a whole machine.

#include <cstdint>
#include <future>
#include <string>
#include "server/cluster/healing/decision.h"
#include "server/member/config.h"
#include "server/transport/net/detached_tasks.h"

namespace keel::server {

// Looks into --archive-dir once for each directory that a start finds. Not thread-safe.
class ArchivedRun {
 public:
  // `config` outlives it.
  explicit ArchivedRun(const Config* config) : config_(*config) {}

  // Marks the member as set back, or as still reading its archive. The first call for a directory may block briefly.
  void Compare(const joining::Record& record, Situation* situation);

 private:
  const Config& config_;
  std::string asked_for_;
  std::shared_future<uint64_t> forgotten_index_;
  DetachedTasks looks_;
};

}  // namespace keel::server
