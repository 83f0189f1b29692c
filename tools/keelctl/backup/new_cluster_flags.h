#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <string>
#include <vector>

#include "server/member/restore/restore.h"
#include "tools/keelctl/cli.h"

namespace keel::ctl {

// The flags that all restore commands share, as typed. They describe the new member and its cluster.
struct NewClusterFlags {
  std::string data_dir;
  std::string name = "default";
  std::string initial_cluster;
  std::string token = "etcd-cluster";
  std::string peer_urls = "http://localhost:2380";
  int64_t bump_revision = 0;
  bool mark_compacted = false;
  bool advance_revision = false;
  bool keep_leases = false;
  bool keep_migrating = false;
  server::KeySources encryption;
  std::vector<std::string> with_logs = {};
  bool trust_log = false;
  std::string wal_dir = {};

  // Adds the flags to `command`. This object must stay alive until they are parsed.
  void AddTo(CLI::App* command);
  // Fills all fields of `options` except those about the backup.
  Outcome Resolve(server::RestoreOptions* options) const;
};

// Prints "restored 3 keys and 0 leases at revision 4 into ..." on standard error.
void ReportRestored(Context& context, const server::RestoreOptions& options, const server::Restored& restored);

}  // namespace keel::ctl
