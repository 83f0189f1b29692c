#pragma once

// A certificate authority for tests, which writes the files of the pairs that it issues.

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "certificate/certificate_maker.h"

namespace keel::server {

// Replaces a file atomically.
inline void WriteWhole(const std::string& path, const std::string& bytes) {
  std::ofstream(path + ".new", std::ios::binary) << bytes;
  std::filesystem::permissions(path + ".new", std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
  std::filesystem::rename(path + ".new", path);
}

struct PairFiles {
  std::string cert;
  std::string key;
  KeyPair pair;
};

class TestAuthority {
 public:
  // The authority's certificate is <dir>/<name>.crt.
  TestAuthority(std::string dir, const std::string& name) : dir_(std::move(dir)), file_(dir_ + "/" + name + ".crt") {
    const auto made = MakeCertificate({.common_name = name,
                                       .is_authority = true,
                                       .not_before = absl::Now() - absl::Hours(1),
                                       .not_after = absl::Now() + absl::Hours(1000)},
                                      nullptr);
    EXPECT_TRUE(made.ok()) << made.status();
    own_ = made.value_or(KeyPair());
    WriteWhole(file_, own_.certificate);
  }

  // Writes <dir>/<name>.crt and .key. A negative validity makes an expired certificate.
  PairFiles Certify(const std::string& name, const std::vector<std::string>& hosts = {"127.0.0.1", "localhost"},
                    absl::Duration valid = absl::Hours(100), absl::Duration since = absl::Hours(1)) const {
    const auto made = MakeCertificate(
        {.common_name = name, .hosts = hosts, .not_before = absl::Now() - since, .not_after = absl::Now() + valid},
        &own_);
    EXPECT_TRUE(made.ok()) << made.status();
    PairFiles files{
        .cert = dir_ + "/" + name + ".crt", .key = dir_ + "/" + name + ".key", .pair = made.value_or(KeyPair())};
    WriteWhole(files.cert, files.pair.certificate);
    WriteWhole(files.key, files.pair.key);
    return files;
  }

  std::string Revoke(const std::vector<std::string>& certificates) const {
    const auto list = MakeRevocationList(own_, certificates, absl::Now(), absl::Now() + absl::Hours(1));
    EXPECT_TRUE(list.ok()) << list.status();
    return list.value_or("");
  }

  const std::string& file() const { return file_; }
  const std::string& certificate() const { return own_.certificate; }

 private:
  const std::string dir_;
  const std::string file_;
  KeyPair own_;
};

}  // namespace keel::server
