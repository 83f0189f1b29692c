#pragma once

// An archive can show that a data directory is an older copy, as the note of its volumes does: it then has entries that
// this very directory has applied after the last start that it remembers. Unlike the note, the archive outlasts the
// rollback of a whole machine. It also shows that a recovery, a restore or a copy has gone on without the member, and
// that the cluster of an empty member has existed before.

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <map>
#include <optional>
#include <string>
#include "server/cluster/healing/decision.h"
#include "server/member/bootstrap.h"
#include "server/member/config.h"
#include "server/transport/net/detached_tasks.h"
#include "server/upkeep/archive/format.h"

namespace keel::server {

// Returns an empty progress if the directory has not archived, or its spool cannot be read.
archive::Progress ReadArchiveProgress(const Config& config);
// Returns until when the data directory is known to have been in use, or the epoch before its first start.
absl::Time LastRunEnd(const archive::Progress& progress, const joining::Record& record);

// Looks into --archive-dir once for each directory that a start finds. Not thread-safe.
class ArchivedRun {
 public:
  // `config` outlives it.
  explicit ArchivedRun(const Config* config) : config_(*config) {}

  // Notes in `situation` what the archive shows, or that it is still being read. The first call for a directory may
  // block briefly.
  void Compare(const joining::Record& record, const Bootstrapped& data, Situation* situation);
  // An empty member calls this before it joins the cluster of `member`, which was founded in its absence. Returns a
  // warning if the archive has only other clusters' writes, or else an empty string. It blocks at most for patience.
  std::string FindPassedOver(const joining::Standing& member);
  // Returns the highest revision of any cluster in the archive, or zero. It blocks at most for patience.
  int64_t FindHighestRevision();

 private:
  std::chrono::milliseconds Patience() const;
  // Runs `find` in the background, once for each new question. Returns its result, or nullopt until there is one.
  std::optional<uint64_t> Look(const std::string& question, const std::function<uint64_t()>& find,
                               std::chrono::milliseconds first_wait);

  const Config& config_;
  std::string compared_;  // It identifies the directory that the answers are about.
  std::map<std::string, std::shared_future<uint64_t>> answers_;
  DetachedTasks looks_;
};

}  // namespace keel::server
