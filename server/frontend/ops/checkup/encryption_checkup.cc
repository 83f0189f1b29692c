#include "server/frontend/ops/checkup/encryption_checkup.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/human_size.h"
#include "server/frontend/ops/checkup/layout_checkup.h"

namespace keel {

std::vector<Finding> ExamineEncryption(const ClusterFacts& facts) {
  std::vector<Finding> findings;
  const auto warn = [&findings](std::string text, std::string advice) {
    findings.push_back({Severity::kWarning, "encryption", std::move(text), std::move(advice)});
  };
  std::vector<std::string> encrypted;
  std::vector<std::string> plain;
  std::vector<std::string> unknown;
  for (const MemberFacts& member : facts.members) {
    if (!member.metrics.ok() || !WhyWaiting(member).empty()) {
      unknown.push_back(member.name);
      continue;
    }
    const MetricsPage& page = *member.metrics;
    (page.Sum("keel_encryption_enabled") > 0 ? encrypted : plain).push_back(member.name);
    if (page.Sum("keel_encryption_rewriting") > 0) {
      warn(absl::StrCat(Named(member), " has yet to rewrite ", HumanSize(page.Sum("keel_encryption_plain_bytes")),
                        " of plain files and ", HumanSize(page.Sum("keel_encryption_old_key_bytes")),
                        " under an old key"),
           "wait, and keep any old key; if the sizes do not fall, see its log and remove what is named damaged-*");
    }
    if (page.Sum("keel_encryption_plain_archive") > 0) {
      warn(absl::StrCat(Named(member), " encrypts its data, but writes a plain archive"), "set --archive-recipient");
    }
  }
  if (encrypted.empty()) return findings;
  if (!plain.empty()) {
    warn(absl::StrCat("the data is encrypted on ", absl::StrJoin(encrypted, ", "), ", but plain on ",
                      absl::StrJoin(plain, ", ")),
         "restart those members with --encryption-key-file, one at a time");
  }
  if (!unknown.empty()) {
    warn(absl::StrCat("the files of ", absl::StrJoin(unknown, ", "), " could not be checked"),
         "keep any old key until every member answers");
  }
  if (findings.empty()) {
    findings.push_back({Severity::kOk, "encryption", "every member has all its data under its current key"});
  }
  return findings;
}

}  // namespace keel
