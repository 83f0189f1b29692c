#pragma once

#include <string>
#include <vector>
#include "absl/status/status.h"
#include "keel/client.h"

namespace keel::ctl {

struct ConsulImportOptions {
  std::string url;
  std::string token;
  TlsOptions tls;
  bool overwrites = false;
  absl::Duration check_ttl;  // The checks that an agent ran for an instance keep their status for this long.
};

struct ConsulImportReport {
  int64_t keys = 0;
  int64_t instances = 0;
  int64_t existing = 0;  // Keys and instances that Keel had already, and keeps.
  int64_t locks = 0;
  int64_t checks = 0;
  std::vector<std::string> left_out;  // Each names an instance and the reason.
};

// Copies the keys and services of a running Consul (docs/consul.md). After an error, `report` says how far it came.
absl::Status ImportConsul(const ConsulImportOptions& options, Client& client, ConsulImportReport* report);

}  // namespace keel::ctl
