#pragma once

// Values that wait for an event. The event's closure then holds only a slot's number, which fits in std::function
// without an allocation. Owned by one thread.

#include <cstddef>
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
    values_[slot] = std::move(value);
    return slot;
  }

  // Once for each Put().
  T Take(size_t slot) {
    free_.push_back(slot);
    return std::move(values_[slot]);
  }

 private:
  std::vector<T> values_;
  std::vector<size_t> free_;
};

}  // namespace keel::sim
