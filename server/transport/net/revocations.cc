#include "server/transport/net/revocations.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <algorithm>
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace keel::server {

absl::StatusOr<std::shared_ptr<const Revocations>> Revocations::Parse(const std::string& bytes,
                                                                      const TrustStore& trust) {
  auto parsed = std::make_shared<Revocations>();
  const auto add = [&](X509_CRL* list) {
    const bool is_trusted = std::ranges::any_of(trust.authorities(), [&](const OpenSslPtr<X509>& each) {
      return X509_NAME_cmp(X509_get_subject_name(each.get()), X509_CRL_get_issuer(list)) == 0;
    });
    parsed->lists_.push_back({OpenSslPtr<X509_CRL>(list), is_trusted});
  };
  if (absl::StrContains(bytes, "-----BEGIN")) {
    const std::string pem = TidyPem(bytes);
    const OpenSslPtr<BIO> bio = OpenBytes(pem);
    while (X509_CRL* const list = PEM_read_bio_X509_CRL(bio.get(), nullptr, &RefusePassphrase, nullptr)) add(list);
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) parsed->lists_.clear();
  } else if (X509_CRL* const list = d2i_X509_CRL_bio(OpenBytes(bytes).get(), nullptr)) {
    add(list);
  }
  const std::string why = TakeOpenSslErrors();
  if (parsed->lists_.empty())
    return absl::InvalidArgumentError(absl::StrCat("holds no list of revoked certificates: ", why));
  return parsed;
}

bool Revocations::Contains(X509* certificate) const {
  // etcd ignores who issued a list. A list of an unknown issuer keeps that effect for serial numbers that are too long
  // to coincide, while short ones are counted by each authority for itself.
  constexpr int kUniqueSerialBytes = 8;
  const ASN1_INTEGER* const serial = X509_get0_serialNumber(certificate);
  return std::ranges::any_of(lists_, [&](const List& each) {
    X509_REVOKED* entry = nullptr;
    return X509_CRL_get0_by_cert(each.list.get(), &entry, certificate) == 1 ||
           (!each.is_issuer_trusted && ASN1_STRING_length(serial) >= kUniqueSerialBytes &&
            X509_CRL_get0_by_serial(each.list.get(), &entry, serial) == 1);
  });
}

void CurrentRevocations::Set(std::shared_ptr<const Revocations> revocations) {
  absl::MutexLock lock(&mu_);
  revocations_ = std::move(revocations);
  ++version_;
}

bool CurrentRevocations::Contains(X509* certificate) const {
  absl::ReaderMutexLock lock(&mu_);
  return revocations_ != nullptr && revocations_->Contains(certificate);
}

}  // namespace keel::server
