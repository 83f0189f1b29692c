#include "storage/state/beginning.h"

#include <algorithm>
#include "storage/state/hash_trail.h"
#include "storage/state/meta_codec.h"

namespace keel::storage {

uint64_t FingerprintOf(const StatePoint& point) {
  RunningHash hash(point.hash);
  for (const uint64_t number : {point.applied.index, point.applied.term, static_cast<uint64_t>(point.current.value()),
                                static_cast<uint64_t>(point.compact.value())}) {
    hash.Add('b', EncodeNumber(number));
  }
  return std::max<uint64_t>(hash.value(), 1);
}

uint64_t EmptyBeginning() { return FingerprintOf({.applied = {.index = 1, .term = 1}}); }

}  // namespace keel::storage
