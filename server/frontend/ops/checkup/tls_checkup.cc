#include "server/frontend/ops/checkup/tls_checkup.h"

#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "server/frontend/ops/checkup/expiry.h"

namespace keel {
namespace {

constexpr char kSubject[] = "certificates";

class TlsExamination {
 public:
  explicit TlsExamination(const ClusterFacts& facts) : facts_(facts) {}

  std::vector<Finding> Run() {
    for (const MemberFacts& member : facts_.members) {
      for (const Certificate& certificate : member.certificates) {
        Expires(absl::StrCat(Named(member), ": ", certificate.subject), certificate.expires,
                "renew it before clients and members refuse each other");
      }
      if (member.metrics.ok()) Metrics(member, *member.metrics);
    }
    for (const Certificate& certificate : facts_.own_certificates) {
      Expires(absl::StrCat("the client certificate that you use: ", certificate.subject), certificate.expires,
              "renew it before the members refuse you");
    }
    PlainText();
    if (!findings_.empty()) return std::move(findings_);
    if (first_ == absl::InfiniteFuture()) {
      Say(Severity::kOk, "none in use: the endpoints are plain text");
    } else {
      Say(Severity::kOk, absl::StrCat("the first ", ExpiryText(first_, facts_.now)));
    }
    return std::move(findings_);
  }

 private:
  void Say(Severity severity, std::string text, std::string advice = "") {
    findings_.push_back({severity, kSubject, std::move(text), std::move(advice)});
  }

  void Expires(const std::string& whose, absl::Time expires, const char* advice) {
    first_ = std::min(first_, expires);
    const absl::Duration left = expires - facts_.now;
    if (left > kRenewSoon) return;
    Say(left > kRenewNow ? Severity::kWarning : Severity::kProblem,
        absl::StrCat(whose, " ", ExpiryText(expires, facts_.now)), advice);
  }

  void Metrics(const MemberFacts& member, const MetricsPage& page) {
    const auto port = [](const MetricsPage::Sample& sample) {
      const auto found = sample.labels.find("endpoint");
      return found == sample.labels.end() ? std::string() : found->second;
    };
    for (const MetricsPage::Sample& sample : page.samples("keel_tls_certificate_expiry_timestamp_seconds")) {
      // Skips the client port's metric if the certificate that this port presented has already been checked.
      if (port(sample) == "client" && !member.certificates.empty()) continue;
      Expires(absl::StrCat(Named(member), ": the certificate of its ", port(sample), " port"),
              absl::FromUnixSeconds(static_cast<int64_t>(sample.value)),
              "renew it before clients and members refuse each other");
    }
    for (const MetricsPage::Sample& sample : page.samples("keel_tls_files_broken")) {
      if (sample.value == 0) continue;
      Say(Severity::kWarning,
          absl::StrCat(Named(member), ": changed TLS files of its ", port(sample),
                       " port cannot be used, so those before them are still in force"),
          "its log names the file and what is wrong with it; with such files it will not start again");
    }
    if (page.Sum("keel_peer_port_open") > 0) {
      Say(Severity::kWarning,
          absl::StrCat(Named(member), ": its peer port may take orders from callers that are no members"),
          "set --peer-trusted-ca-file, and name the members in --peer-cert-allowed-cn or give them an authority of "
          "their own");
    }
    for (const MetricsPage::Sample& sample : page.samples("keel_plain_text_urls")) {
      if (sample.value > 0) plain_[port(sample)].push_back(member.name);
    }
  }

  void PlainText() {
    if (plain_.empty()) return;
    std::vector<std::string> ports;
    ports.reserve(plain_.size());
    for (const auto& [port, members] : plain_) {
      ports.push_back(absl::StrCat("the ", port, " port of ", absl::StrJoin(members, ", ")));
    }
    Say(Severity::kWarning,
        absl::StrCat("there are none at ", absl::StrJoin(ports, " and "),
                     ", so whoever reaches them over the network may read and change everything"),
        "serve https:// URLs with certificates that `keelctl cert` makes");
  }

  const ClusterFacts& facts_;
  absl::Time first_ = absl::InfiniteFuture();  // The earliest expiry of any certificate.
  // Maps each kind of port, such as "client", to the members that serve it without TLS.
  std::map<std::string, std::vector<std::string>> plain_;
  std::vector<Finding> findings_;
};

}  // namespace

std::vector<Finding> ExamineTls(const ClusterFacts& facts) { return TlsExamination(facts).Run(); }

}  // namespace keel
