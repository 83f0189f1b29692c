#include "server/transport/rpc/rpc_methods.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/string_view.h"

namespace keel::server {

void RpcMethods::Add(std::string_view service, std::string_view method, RpcMethod served) {
  services_.emplace(service);
  const bool added =
      methods_.emplace(absl::StrCat("/", ToAbsl(service), "/", ToAbsl(method)), std::move(served)).second;
  KEEL_CHECK(added) << method;
}

const RpcMethod* RpcMethods::Find(std::string_view path) const {
  const auto found = methods_.find(ToAbsl(path));
  return found == methods_.end() ? nullptr : &found->second;
}

// In the words of the servers that clients know.
absl::Status RpcMethods::Unknown(std::string_view path) const {
  const size_t slash = path.rfind('/');
  if (!path.starts_with('/') || slash == 0) {
    return absl::UnimplementedError(absl::StrCat("malformed method name: \"", ToAbsl(path), "\""));
  }
  const std::string_view service = path.substr(1, slash - 1);
  if (!services_.contains(ToAbsl(service))) {
    return absl::UnimplementedError(absl::StrCat("unknown service ", ToAbsl(service)));
  }
  return absl::UnimplementedError(
      absl::StrCat("unknown method ", ToAbsl(path.substr(slash + 1)), " for service ", ToAbsl(service)));
}

}  // namespace keel::server
