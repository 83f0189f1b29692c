#pragma once

#include <memory>
#include <utility>

#include "storage/state/generation.h"
#include "storage/state/keyspace_query.h"
#include "storage/state/read_view.h"

namespace keel::storage {

// Whether `request` asks for a revision that the store has, but some of its keys do not.
inline bool IsBelowCompactRange(const etcdserverpb::RangeRequest& request, const CompactRevisions& compact,
                                const HiddenPrefixes& hidden) {
  return compact.ranges != nullptr && request.revision() > 0 &&
         Revision(request.revision()) < hidden.CompactRevisionOf(IntervalOf(request.key(), request.range_end()), compact);
}

class ReadView::Impl {
 public:
  explicit Impl(std::shared_ptr<const Generation> generation)
      : pin(std::move(generation)),
        query(pin.generation(), pin.current(), pin.compact(), &pin.generation().page_counts(),
              pin.compact_revisions().Highest()) {}

  const Pin pin;
  KeyspaceQuery query;
};

}  // namespace keel::storage
