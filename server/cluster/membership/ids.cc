#include "server/cluster/membership/ids.h"

#include <openssl/evp.h>
#include <algorithm>
#include <string>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/bytes.h"
#include "base/check.h"
#include "base/string_view.h"

namespace keel::server {
namespace {

uint64_t FirstEightBytesOfSha1(const std::string& bytes) {
  unsigned char digest[EVP_MAX_MD_SIZE];
  unsigned int size = 0;
  KEEL_CHECK(EVP_Digest(bytes.data(), bytes.size(), digest, &size, EVP_sha1(), nullptr) == 1) << " SHA-1";
  return ReadBigEndian64(reinterpret_cast<const char*>(digest));
}

}  // namespace

uint64_t ComputeMemberId(const std::vector<Url>& peer_urls, std::string_view token) {
  std::vector<std::string> texts;
  texts.reserve(peer_urls.size());
  for (const Url& url : peer_urls) texts.push_back(url.ToString());
  std::sort(texts.begin(), texts.end());
  return FirstEightBytesOfSha1(absl::StrCat(absl::StrJoin(texts, ""), ToAbsl(token)));
}

uint64_t ComputeClusterId(std::vector<uint64_t> member_ids) {
  std::sort(member_ids.begin(), member_ids.end());
  std::string bytes;
  for (const uint64_t id : member_ids) AppendBigEndian64(id, &bytes);
  return FirstEightBytesOfSha1(bytes);
}

}  // namespace keel::server
