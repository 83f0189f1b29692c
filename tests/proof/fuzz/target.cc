#include "tests/proof/fuzz/target.h"

#include <google/protobuf/stubs/common.h>
#include <unistd.h>

#include <cstdlib>
#include <iostream>

#include "base/check.h"
#include "base/log.h"

#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include "absl/log/globals.h"
#else
#include <google/protobuf/stubs/logging.h>
#endif

namespace keel::fuzz {

Target PrepareTarget(std::string_view name) {
  KEEL_CHECK_OK(ConfigureLog({.level = LogLevel::kFatal}));
#if GOOGLE_PROTOBUF_VERSION >= 4022000
  absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal);
#else
  google::protobuf::SetLogHandler(nullptr);
#endif
  // Keep temporary files in memory if possible, because the snapshot writer syncs every file.
  if (access("/dev/shm", W_OK) == 0) setenv("TMPDIR", "/dev/shm", 1);

  const Target targets[] = {CommandTarget(),
                            DnsTarget(),
                            EtcdDatabaseTarget(),
                            GrpcFramingTarget(),
                            IndexFileTarget(),
                            JsonTarget(),
                            LogRecoveryTarget(),
                            RaftMessageTarget(),
                            RpcSessionTarget(),
                            SnapshotStreamTarget(),
                            TxnScriptTarget(),
                            UrlTarget(),
                            WebSocketTarget(),
                            YamlTarget(),
                            AgeFileTarget(),
                            S3TextTarget(),
                            EnvelopeTarget(),
                            ConsulFilterTarget(),
                            ConsulRequestTarget(),
                            SchemaTarget(),
                            ZooKeeperFilesTarget(),
                            ZooKeeperLoginsTarget(),
                            ZooKeeperRequestTarget(),
                            ArchiveFileTarget(),
                            JwtTarget(),
                            TokenTarget(),
                            TraceparentTarget()};
  for (const Target& target : targets) {
    if (target.name == name) return target;
  }
  std::cerr << "there is no fuzz target '" << name << "'; choose one of:";
  for (const Target& target : targets) std::cerr << " " << target.name;
  std::cerr << "\n";
  std::exit(2);
}

}  // namespace keel::fuzz
