#pragma once

// Stores values for scheduled events. An event's closure then holds only a slot's number, which fits in std::function
// without an allocation. Owned by one thread.

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace keel::sim {

template <typename T>
class Slots {
 public:
  // Stores `value`, and returns the slot number to pass to Take().
  size_t Put(T&& value) {
    if (free_.empty()) {
      values_.push_back(std::move(value));
      return values_.size() - 1;
    }
    const size_t slot = free_.back();
    free_.pop_back();
    values_[slot].emplace(std::move(value));  // For a std::function, emplace() is faster than assignment.
    return slot;
  }

  // Must be called once for each Put().
  T Take(size_t slot) {
    free_.push_back(slot);
    return *std::move(values_[slot]);
  }

 private:
  std::vector<std::optional<T>> values_;
  std::vector<size_t> free_;
};

}  // namespace keel::sim
