#include "client/src/server_verifier.h"

#include <optional>
#include <string>
#include <utility>
#include "absl/strings/str_cat.h"
#include "base/system_authorities.h"
#include "base/url.h"
#include "certificate/pair_files.h"
#include "certificate/trust.h"

namespace keel::client {
namespace {

using VerificationRequest = grpc::experimental::TlsCustomVerificationCheckRequest;

bool IsForTarget(X509* certificate, std::string host) {
  if (const absl::StatusOr<Url> with_port = ParseEndpoint(host); with_port.ok()) host = with_port->host;
  host = host.substr(0, host.find('%'));  // Removes an IPv6 zone.
  if (host.ends_with('.')) host.pop_back();
  constexpr int kNoAddress = -2;
  if (const int result = X509_check_ip_asc(certificate, host.c_str(), 0); result != kNoAddress) return result == 1;
  // As in gRPC, the common name counts only in a certificate without alternative names.
  const bool has_names = X509_get_ext_by_NID(certificate, NID_subject_alt_name, -1) >= 0;
  const unsigned flags = X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | (has_names ? X509_CHECK_FLAG_NEVER_CHECK_SUBJECT : 0);
  return !host.starts_with('.') && X509_check_host(certificate, host.data(), host.size(), flags, nullptr) == 1;
}

class ServerVerifier final : public grpc::experimental::ExternalCertificateVerifier {
 public:
  explicit ServerVerifier(std::vector<OpenSslPtr<X509>> authorities) : trust_(std::move(authorities)) {
    const char* const file = SystemAuthorities::PathIn("GRPC_DEFAULT_SSL_ROOTS_FILE_PATH");
    if (file == nullptr || !trust_.authorities().empty()) return;
    auto named = ParseCertificates(ReadPemFile(file).value_or(""));
    if (named.ok()) grpc_trust_.emplace(*std::move(named));
  }

  bool Verify(VerificationRequest* request, std::function<void(grpc::Status)>, grpc::Status* result) override {
    const grpc::string_ref chain = request->peer_cert_full_chain();
    const grpc::string_ref target = request->target_name();
    const std::string fault = FaultOf({chain.begin(), chain.end()}, {target.begin(), target.end()});
    *result = fault.empty() ? grpc::Status::OK
                            : grpc::Status(grpc::StatusCode::UNAUTHENTICATED, "TLS: the server's certificate " + fault);
    return true;  // Tells gRPC that the check finished synchronously.
  }
  void Cancel(VerificationRequest*) override {}

 private:
  std::string FaultOf(const std::string& pem, const std::string& target) const {
    const auto chain = ParseCertificates(pem);
    if (!chain.ok()) return "cannot be read";
    std::vector<X509*> presented;
    for (const OpenSslPtr<X509>& each : *chain) presented.push_back(each.get());
    const TrustStore::Verdict verdict = trust_.Verify(presented, TlsSide::kServer);
    const bool grpc_trusts =
        !verdict.ok() && grpc_trust_.has_value() && grpc_trust_->Verify(presented, TlsSide::kServer).ok();
    switch (grpc_trusts ? X509_V_OK : verdict.error) {
      case X509_V_OK:
        return IsForTarget(presented[0], target) ? "" : "is for another name";
      case X509_V_ERR_CERT_HAS_EXPIRED:
      case X509_V_ERR_CERT_NOT_YET_VALID:
        return absl::StrCat("is not valid now (", verdict.reason, "); renew it, or correct the clock");
      default:
        return absl::StrCat("is not trusted (certificate verify failed): ", verdict.reason);
    }
  }

  const TrustStore trust_;
  std::optional<TrustStore> grpc_trust_;  // What gRPC's own variable names counts among the system's authorities.
};

}  // namespace

std::shared_ptr<grpc::experimental::CertificateVerifier> NewServerVerifier(std::vector<OpenSslPtr<X509>> authorities) {
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): gRPC owns the verifier and deletes it.
  return ServerVerifier::Create<ServerVerifier>(std::move(authorities));
}

}  // namespace keel::client
