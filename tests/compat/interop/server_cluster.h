#pragma once

// Three members of keeld, or of etcd, that die one after the other when a client program asks for it.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "keel/client.h"
#include "tests/support/temp_dir.h"
#include "tools/local_cluster/local_cluster.h"

namespace keel::interop {

// How members and clients speak: in plain text, with certificates on both sides, or with those and a login.
enum class Transport { kPlain, kMutualTls, kMutualTlsAndLogin };

// Owned by one thread. The destructor kills the members and removes their data.
class ServerCluster {
 public:
  // `server` is a path or found in PATH. Returns when every member answers a linearizable read.
  static absl::StatusOr<std::unique_ptr<ServerCluster>> Start(const std::string& server, Transport transport);

  // kill -9: the leader first, later those that have not been killed yet; so after three calls, with RestartKilled()
  // between them, every stream of every client has been cut at least once. Returns what was killed.
  absl::StatusOr<std::string> KillNext();
  // Starts the killed member on its data and waits until all answer linearizable reads.
  absl::Status RestartKilled();

  // "127.0.0.1:port", separated by commas.
  std::string endpoints() const;
  // Where a client program finds the files for TLS: "NAME=value", none for plain text.
  std::vector<std::string> environment() const;
  Client& client() { return *client_; }
  std::string LogTails() const { return cluster_.LogTails(); }

 private:
  explicit ServerCluster(Transport transport) : tls_dir_(transport == Transport::kPlain ? "" : dir_ / "certs") {}
  absl::Status AwaitAll();
  absl::Status EnableAuth();
  absl::StatusOr<int> Leader();

  TempDir dir_{TempDir::Medium::kMemory};  // A slow fsync must not end the short leases of these tests.
  const std::string tls_dir_;  // Empty: plain text.
  tools::LocalCluster cluster_;
  std::unique_ptr<Client> client_;
  std::vector<bool> was_killed_ = {false, false, false};
  std::optional<int> down_;
  bool demands_login_ = false;
};

}  // namespace keel::interop
