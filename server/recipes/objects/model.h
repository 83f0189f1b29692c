#pragma once

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "server/recipes/objects/layer_objects.h"

namespace keel::server::objects {

inline constexpr int kObjectsPerRequestMax = 128;
inline constexpr int64_t kAnyRevision = -1;

// These run Model::List() and Model::Write(), in this process or in a member.
using Lister = std::function<absl::StatusOr<api::ObjectListResponse>(const api::ObjectListRequest&)>;
using Writer = std::function<absl::StatusOr<bool>(const api::ObjectWriteRequest&)>;

// Sees the keyspace as objects, by the declarations of all layers. Without layers, every key is an object of its own.
// Thread-safe.
class Model {
 public:
  struct Part {
    std::string private_prefix;             // It may be empty.
    const LayerObjects* objects = nullptr;  // It is null if the layer declares none.
  };

  Model() = default;
  explicit Model(const std::vector<Part>& layers);

  // Returns the private prefix in which `key` lies, or an empty string.
  std::string PrivatePrefixOf(const std::string& key) const;
  std::vector<std::string> PrivatePrefixesBelow(const std::string& prefix) const;
  // Returns null for a plain key.
  const LayerObjects* OwnerOf(const std::string& key) const;
  api::Object::Tie TieOf(const records::Pair& pair) const;

  // A prefix selects private keys only if it lies within them. Returns kFailedPrecondition if those are no objects.
  absl::StatusOr<Selection> Select(const std::string& prefix) const;
  // Selects the object that the clients of some layer know as `name`. The selection is empty if none could.
  Selection SelectByName(const std::string& name) const;

  absl::StatusOr<api::ObjectListResponse> List(KeyReader& keys, const api::ObjectListRequest& request) const;
  absl::StatusOr<bool> Write(MemberKeyspace& keys, const api::ObjectWriteRequest& request) const;
  absl::StatusOr<std::string> Drain(MemberKeyspace& keys, const api::DrainRequest& request) const;

 private:
  absl::Status Append(KeyReader& keys, const records::Pair& pair, api::ObjectListResponse* page) const;
  absl::StatusOr<api::ObjectListResponse> ListKeys(KeyReader& keys, const api::ObjectListRequest& request) const;

  std::vector<const LayerObjects*> layers_;
  std::map<std::string, const LayerObjects*> private_;  // By prefix.
};

}  // namespace keel::server::objects
