#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <string>

#include "server/member/restore/restore.h"
#include "tools/keelctl/cli.h"

namespace keel::ctl {

// The flags, as given, by which every restoring command describes the member and the cluster that it makes.
struct NewClusterFlags {
  std::string data_dir;
  std::string name = "default";
  std::string initial_cluster;
  std::string token = "etcd-cluster";
  std::string peer_urls = "http://localhost:2380";
  int64_t bump_revision = 0;
  bool mark_compacted = false;

  // This object must outlive the parsing.
  void AddTo(CLI::App* command);
  // Fills all of `options` that is not about the backup.
  Outcome Resolve(server::RestoreOptions* options) const;
};

// "restored 3 keys and 0 leases at revision 4 into ...", on standard error.
void ReportRestored(Context& context, const server::RestoreOptions& options, const server::Restored& restored);

}  // namespace keel::ctl
