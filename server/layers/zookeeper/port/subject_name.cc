#include "server/layers/zookeeper/port/subject_name.h"

#include <openssl/x509.h>
#include <algorithm>
#include <memory>
#include <vector>
#include "absl/strings/ascii.h"
#include "absl/strings/str_join.h"

namespace keel::server::zookeeper {
namespace {

// Java writes all other attributes, such as an email address, as an OID and hexadecimal DER.
constexpr int kNamedAttributes[] = {NID_commonName,       NID_localityName,           NID_stateOrProvinceName,
                                    NID_organizationName, NID_organizationalUnitName, NID_countryName,
                                    NID_streetAddress,    NID_domainComponent,        NID_userId};

std::string AttributeText(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* const type = X509_NAME_ENTRY_get_object(entry);
  const bool is_named = std::ranges::count(kNamedAttributes, OBJ_obj2nid(type)) > 0;
  const std::unique_ptr<BIO, decltype(&BIO_free)> out(BIO_new(BIO_s_mem()), BIO_free);
  ASN1_STRING_print_ex(
      out.get(), X509_NAME_ENTRY_get_data(entry),
      is_named ? ASN1_STRFLGS_RFC2253 & ~ASN1_STRFLGS_ESC_MSB : ASN1_STRFLGS_DUMP_ALL | ASN1_STRFLGS_DUMP_DER);
  std::string value(BIO_ctrl_pending(out.get()), '\0');
  BIO_read(out.get(), value.data(), static_cast<int>(value.size()));
  if (is_named) return absl::AsciiStrToUpper(OBJ_nid2sn(OBJ_obj2nid(type))) + "=" + value;
  char oid[256] = "";
  OBJ_obj2txt(oid, sizeof oid, type, /*no_name=*/1);
  return oid + ("=" + absl::AsciiStrToLower(value));
}

}  // namespace

std::string SubjectNameOf(const X509* certificate) {
  const X509_NAME* const subject = X509_get_subject_name(certificate);
  std::vector<std::string> names;
  for (int i = 0; i < X509_NAME_entry_count(subject); ++i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(subject, i);
    const bool is_new_name = X509_NAME_ENTRY_set(entry) >= std::ssize(names);
    (is_new_name ? names.emplace_back() : names.back().append("+")).append(AttributeText(entry));
  }
  return absl::StrJoin(names.rbegin(), names.rend(), ",");
}

}  // namespace keel::server::zookeeper
