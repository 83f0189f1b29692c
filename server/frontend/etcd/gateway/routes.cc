#include "server/frontend/etcd/gateway/routes.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/string_view.h"
#include "server/frontend/etcd/methods.h"
#include "server/transport/http/http_handler.h"

namespace keel::server {

Routes::Routes() {
  const auto* pool = google::protobuf::DescriptorPool::generated_pool();
  for (const EtcdMethod& row : EtcdMethods()) {
    const Route route{.method = absl::StrCat("/", row.name.service, "/", row.name.method),
                      .descriptor = pool->FindMethodByName(absl::StrCat(row.name.service, ".", row.name.method))};
    KEEL_CHECK(route.descriptor != nullptr) << route.method;
    for (const absl::string_view path : absl::StrSplit(row.routes, ' ', absl::SkipEmpty()))
      routes_.emplace(path, route);
  }
}

const Route* Routes::Find(std::string_view path) const {
  if (!IsGatewayPath(path)) return nullptr;
  path.remove_prefix(path.starts_with(kGatewayRoot) ? kGatewayRoot.size() : kOldGatewayRoot.size());
  const auto found = routes_.find(ToAbsl(path));
  return found == routes_.end() ? nullptr : &found->second;
}

}  // namespace keel::server
