#pragma once

#include <cstddef>
#include <memory>

#include "storage/state/engine.h"

namespace keel::storage {

// Batches are buffered until their keys and values add up to this size.
inline constexpr size_t kCoalescedBytes = 32u << 10;

// An engine that passes consecutive small batches to `inner` as one, because most of a small RocksDB write is fixed
// cost. Of the buffered changes to a meta key, such as the applied position, only the last is written.
//
// The contract of Engine is unchanged. A write is not durable before a flush anyway; a flush, a checkpoint, and every
// read that could see a buffered change write the buffer first. If that write fails, all of these and all later writes
// return its error.
std::unique_ptr<Engine> CoalesceWrites(std::unique_ptr<Engine> inner);

}  // namespace keel::storage
