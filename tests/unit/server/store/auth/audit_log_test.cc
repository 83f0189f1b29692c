#include "server/store/auth/audit_log.h"

#include <gmock/gmock.h>
#include <unistd.h>

#include "absl/strings/str_cat.h"
#include "base/errors.h"
#include "certificate/pair_files.h"

namespace keel::server {
namespace {

using ::testing::HasSubstr;

TEST(AuditLogTest, WhatDoesNotFitIsCountedAndNoted) {
  const std::string path = absl::StrCat(::testing::TempDir(), "keel-audit-", getpid());
  const auto log = *AuditLog::Open({.path = path, .queue_bytes_max = 10000});
  const std::string huge(20000, 'k');
  Needs needs;
  needs.keys.assign(20, {Access::kWrite, huge});
  log->Record({}, needs);
  log->Record({.status = errors::kPermissionDenied()}, needs);
  log->Close();
  EXPECT_EQ(log->dropped(), 1u);
  EXPECT_THAT(*ReadPemFile(path),
              ::testing::AllOf(HasSubstr(R"("dropped":1})"), HasSubstr(R"(kkk"}],"truncated":true)")));
  unlink(path.c_str());
}

TEST(AuditLogTest, AFullDiskDropsRecords) {
  const auto log = *AuditLog::Open({.path = "/dev/full"});
  for (int i = 0; i < 3; ++i) log->Record({}, {});
  log->Close();
  EXPECT_EQ(log->dropped(), 3u);
  EXPECT_THAT(AuditLog::Open({.path = "/no/such/audit"}).status().ToString(), HasSubstr("--audit-log /no/such/audit"));
}

}  // namespace
}  // namespace keel::server
