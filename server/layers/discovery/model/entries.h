#pragma once

// An entry of Consul's KV store is an ordinary key, and a side record if it has flags or has been locked.

#include <optional>
#include <string>
#include "proto/consul.pb.h"
#include "server/store/apply/overlay.h"

namespace keel::server::consul {

// Consul's clients mark the keys of a semaphore with these flags.
inline constexpr uint64_t kSemaphoreFlags = 0xe0f69a2baa414de0;

std::optional<consulpb::Entry> ReadEntry(Overlay& keys, const std::string& key);
// Stores the entry unless it equals `before`, and returns it with its indexes.
consulpb::Entry WriteEntry(Overlay& keys, const std::optional<consulpb::Entry>& before, consulpb::Entry entry);
void DeleteEntry(Overlay& keys, const std::string& key);

}  // namespace keel::server::consul
