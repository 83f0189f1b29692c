#include "server/store/watch/stream_queue.h"

#include <gtest/gtest.h>

#include <iterator>
#include <memory>
#include <string_view>
#include <utility>

namespace keel::server {
namespace {

using storage::ChangeId;
using storage::Revision;
using storage::RevisionEvents;

constexpr Revision kRevision(5);

ChangeId InRevision(int32_t sub) { return {.revision = kRevision, .sub = sub}; }

void AddEvent(std::string_view key, ChangeId previous, RevisionEvents* revision) {
  const auto sub = static_cast<int32_t>(revision->events.size());
  revision->events.push_back({.change = InRevision(sub), .key = key, .previous = previous});
}

// What a watcher with prev_kv gets of the revision's events from `first` on, when the rest of it weighs much or
// nothing.
EventBatch::Part Take(const std::shared_ptr<RevisionEvents>& revision, size_t first, bool weighs_much) {
  EventSelection selection;
  for (size_t position = first; position < revision->events.size(); ++position) selection.Add(position, 1);
  revision->revision = kRevision;
  revision->bytes = weighs_much ? 100 * selection.bytes : selection.bytes;
  auto spec = std::make_shared<WatchSpec>();
  spec->prev_kv = true;
  EventBatch batch;
  batch.spec = std::move(spec);
  batch.Add(revision, std::move(selection));
  return batch.parts.front();
}

TEST(EventBatchTest, EveryPreviousPairIsFromBeforeTheRevision) {
  const ChangeId old_a{.revision = Revision(4)};
  const ChangeId old_c{.revision = Revision(3), .sub = 1};
  const ChangeId none;
  const struct {
    const char* key;
    ChangeId previous;
    ChangeId expected;
  } events[] = {
      {"a", old_a, old_a},         {"b", none, none},           {"c", old_c, old_c},
      {"a", InRevision(0), old_a}, {"c", none, none},  // Was deleted, and is made anew.
      {"b", InRevision(1), none},  {"c", InRevision(4), old_c},
  };
  auto revision = std::make_shared<RevisionEvents>();
  for (const auto& event : events) AddEvent(event.key, event.previous, revision.get());
  for (const bool weighs_much : {false, true}) {
    for (size_t first = 0; first < std::size(events); ++first) {
      const EventBatch::Part part = Take(revision, first, weighs_much);
      ASSERT_EQ(part.positions.size(), std::size(events) - first);
      for (size_t i = first; i < std::size(events); ++i) {
        SCOPED_TRACE(i);
        const storage::Event& event = part.revision->events[part.positions[i - first]];
        EXPECT_EQ(event.change, InRevision(static_cast<int32_t>(i)));
        EXPECT_EQ(PreviousOf(*part.revision, event), events[i].expected);
      }
    }
  }
}

// A transaction may change as many keys as its request holds, and each of them again. Publishing waits for this.
TEST(EventBatchTest, NotEachPreviousPairIsSearchedForInTheWholeRevision) {
  constexpr int32_t kMany = 200'000;
  const ChangeId old{.revision = Revision(4)};
  auto revision = std::make_shared<RevisionEvents>();
  revision->events.reserve(2 * kMany);
  for (int32_t i = 0; i < kMany; ++i) AddEvent("other", old, revision.get());
  for (int32_t i = 0; i < kMany; ++i) AddEvent("again", i == 0 ? old : InRevision(kMany + i - 1), revision.get());
  for (const bool weighs_much : {false, true}) {
    const EventBatch::Part part = Take(revision, kMany, weighs_much);
    ASSERT_EQ(part.positions.size(), size_t{kMany});
    for (uint32_t position : part.positions) {
      ASSERT_EQ(PreviousOf(*part.revision, part.revision->events[position]), old);
    }
  }
}

}  // namespace
}  // namespace keel::server
