#pragma once

// keel.api.Namespaces: setting, removing and listing namespaces.

#include <vector>

#include "proto/keel_namespace.pb.h"
#include "server/store/store_parts.h"
#include "server/transport/rpc/rpc_methods.h"
#include "storage/state/namespace_book.h"

namespace keel::server {

// Thread-safe. `base` outlives it, and it outlives its calls.
class NamespaceService {
 public:
  explicit NamespaceService(const ApiBase* base) : base_(base) {}

  void AddTo(RpcMethods* methods) const;
  // As this member has them now, by prefix.
  std::vector<api::NamespaceStatus> Statuses() const;

 private:
  void Set(const Call& call, const api::NamespaceSetRequest& request, api::NamespaceSetResponse* response,
           Done done) const;
  void Remove(const Call& call, const api::NamespaceRemoveRequest& request, api::NamespaceRemoveResponse* response,
              Done done) const;
  void List(const Call& call, const api::NamespaceListRequest& request, api::NamespaceListResponse* response,
            Done done) const;

  // Proposes `change` once it is known that every member can apply it.
  void Change(const Call& call, command::NamespaceChange change, etcdserverpb::ResponseHeader* header, Done done) const;
  // False: it has been removed meanwhile.
  bool Describe(const storage::Namespace& space, api::NamespaceStatus* status) const;

  const ApiBase* const base_;
};

}  // namespace keel::server
