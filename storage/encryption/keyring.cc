#include "storage/encryption/keyring.h"

#include <algorithm>
#include <filesystem>
#include <mutex>
#include <utility>

namespace keel::storage {
namespace {

struct ScopeTable {
  std::mutex mu;
  std::vector<std::pair<std::string, std::shared_ptr<const Keyring>>> scopes;  // Guarded by mu.
};

ScopeTable& Scopes() {
  static auto* const table = new ScopeTable();
  return *table;
}

// Returns the absolute path with a final slash.
std::string ScopeName(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return ((error ? std::filesystem::path(path) : absolute) / "").lexically_normal().string();
}

}  // namespace

const MasterKey* Keyring::Find(const std::string& id) const {
  if (current.has_value() && current->id() == id) return &*current;
  const auto found = std::ranges::find(old, id, &MasterKey::id);
  return found == old.end() ? nullptr : &*found;
}

KeyScope::KeyScope(const std::string& dir, Keyring keys) : keys_(std::make_shared<Keyring>(std::move(keys))) {
  if (keys_->empty()) return;
  const std::lock_guard lock(Scopes().mu);
  Scopes().scopes.emplace_back(ScopeName(dir), keys_);
  // A relative path stays in the scope even if somebody renames the working directory.
  if (!dir.empty() && !dir.starts_with('/')) {
    Scopes().scopes.emplace_back(dir.substr(0, dir.find_last_not_of('/') + 1) + "/", keys_);
  }
}

KeyScope::~KeyScope() {
  const std::lock_guard lock(Scopes().mu);
  std::erase_if(Scopes().scopes, [this](const auto& scope) { return scope.second == keys_; });
}

std::shared_ptr<const Keyring> KeysFor(const std::string& path) {
  const std::lock_guard lock(Scopes().mu);
  if (Scopes().scopes.empty()) return nullptr;
  const std::string name = ScopeName(path);
  for (const auto& [dir, keys] : Scopes().scopes) {
    if (name.starts_with(dir) || path.starts_with(dir)) return keys;
  }
  return nullptr;
}

bool EncryptsAt(const std::string& path) {
  const std::shared_ptr<const Keyring> keys = KeysFor(path);
  return keys != nullptr && keys->current.has_value();
}

}  // namespace keel::storage
