#pragma once

// Values that wait for an event. The event's closure then holds only a slot's number, which fits in std::function
// without an allocation. Owned by one thread.

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace keel::sim {

template <typename T>
class Slots {
 public:
  // Returns the slot's number.
  size_t Put(T&& value) {
    if (free_.empty()) {
      values_.push_back(std::move(value));
      return values_.size() - 1;
    }
    const size_t slot = free_.back();
    free_.pop_back();
    values_[slot].emplace(std::move(value));  // The assignment of a std::function swaps, which is slower.
    return slot;
  }

  // Once for each Put().
  T Take(size_t slot) {
    free_.push_back(slot);
    return *std::move(values_[slot]);
  }

 private:
  std::vector<std::optional<T>> values_;
  std::vector<size_t> free_;
};

}  // namespace keel::sim
