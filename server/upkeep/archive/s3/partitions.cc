#include "server/upkeep/archive/s3/partitions.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace keel::server::archive::s3 {
namespace {

struct Partition {
  const char* region_prefix;
  const char* domain;
  const char* dual_stack_domain;
};

constexpr Partition kPartitions[] = {
    {"cn-", "amazonaws.com.cn", "api.amazonwebservices.com.cn"},
    {"eusc-", "amazonaws.eu", "api.amazonwebservices.eu"},
    {"eu-isoe-", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"},
    {"us-iso-", "c2s.ic.gov", "api.aws.ic.gov"},
    {"us-isob-", "sc2s.sgov.gov", "api.aws.scloud"},
    {"us-isof-", "csp.hci.ic.gov", "api.aws.hci.ic.gov"},
    {"", "amazonaws.com", "api.aws"},
};

const Partition& PartitionOf(const std::string& region) {
  return *std::ranges::find_if(kPartitions,
                               [&region](const Partition& each) { return region.starts_with(each.region_prefix); });
}

}  // namespace

std::string AmazonRegion::S3Url() const {
  return absl::StrCat("https://s3", uses_fips ? "-fips." : ".", is_dual_stack ? "dualstack." : "", name, ".",
                      PartitionOf(name).domain);
}

std::string AmazonRegion::StsUrl() const {
  // GovCloud's ordinary endpoint is its FIPS endpoint.
  const bool names_fips = uses_fips && (is_dual_stack || !name.starts_with("us-gov-"));
  const Partition& partition = PartitionOf(name);
  return absl::StrCat("https://sts", names_fips ? "-fips." : ".", name, ".",
                      is_dual_stack ? partition.dual_stack_domain : partition.domain);
}

}  // namespace keel::server::archive::s3
