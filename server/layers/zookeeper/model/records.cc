#include "server/layers/zookeeper/model/records.h"

#include "absl/strings/str_cat.h"
#include "base/sha256.h"
#include "base/string_view.h"

namespace keel::server::zookeeper {

std::string NodeKey(std::string_view path) {
  if (path.empty() || path == "/") return kNodePrefix;
  const size_t slash = path.rfind('/');
  if (slash == std::string_view::npos) return absl::StrCat(kNodePrefix, ToAbsl(path));
  return absl::StrCat(kNodePrefix, ToAbsl(path.substr(0, slash)), "/", ToAbsl(path.substr(slash)));
}

std::string PathOfNodeKey(std::string_view key) {
  std::string path(key.substr(std::string_view(kNodePrefix).size()));
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "/" : path.erase(slash, 1);
}

std::string DescendantPrefix(std::string_view path) {
  return absl::StrCat(kNodePrefix, ToAbsl(path), path == "/" ? "" : "/");
}

std::string ChildrenKey(std::string_view path) {
  return absl::StrCat(kTreePrefix, "children", path.empty() ? "/" : ToAbsl(path));
}

std::string SessionKey(int64_t session) { return absl::StrCat(kSessionPrefix, absl::Hex(session, absl::kZeroPad16)); }

std::string EphemeralPrefix(int64_t session) {
  return absl::StrCat(kEphemeralsPrefix, absl::Hex(session, absl::kZeroPad16));
}

std::string HashPassword(std::string_view password) {
  Sha256 hash;
  hash.Update(password);
  return hash.Finish();
}

}  // namespace keel::server::zookeeper
