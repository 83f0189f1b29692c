#include "server/recipes/holders/queue_locks.h"

#include <gtest/gtest.h>

namespace keel::server {
namespace {

TEST(QueueLocksTest, RecognisesThePlacesOfEveryLockRecipe) {
  const struct {
    const char* key;
    int64_t lease;
    std::optional<std::string_view> name;
  } cases[] = {
      {"/locks/a/1f", 0x1f, "/locks/a"},
      {"/locks/a/1f-2", 0x1f, "/locks/a"},
      {"a/-1f", -0x1f, "a"},
      {"/1f", 0x1f, ""},
      {"catalog/read/17", 0x1f, "catalog"},
      {"catalog/write/17", 0x1f, "catalog"},
      {"downloads/places/0", 0x1f, "downloads"},
      {"downloads/queue/9", 0x1f, "downloads"},
      {"/locks/a/1f", 0x20, std::nullopt},
      {"/locks/a/1f0", 0x1f, std::nullopt},
      {"1f", 0x1f, std::nullopt},
      {"catalog/read/17", 0, std::nullopt},
      {"/keel/services/read/10.0.0.7:8080", 0x1f, std::nullopt},
      {"web/10.0.0.7:8080", 0x1f, std::nullopt},
  };
  for (const auto& c : cases) EXPECT_EQ(LockNameOf(c.key, c.lease), c.name) << c.key;
}

}  // namespace
}  // namespace keel::server
