#pragma once

// Names Amazon's servers in each of its partitions. Pure.

#include <string>

namespace keel::server::archive::s3 {

struct AmazonRegion {
  std::string name;
  bool uses_fips = false;
  bool is_dual_stack = false;

  std::string S3Url() const;
  std::string StsUrl() const;
};

}  // namespace keel::server::archive::s3
