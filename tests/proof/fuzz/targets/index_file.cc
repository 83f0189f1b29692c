// An input that starts with "KEEL" is used as the index file, to fuzz the framing. Any other is split into records
// (input.h), each a one-byte entry count and a block. The real writer frames these, to fuzz the decoding of blocks.

#include "storage/state/index_file.h"

#include <limits>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "storage/state/varint.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"
#include "tests/proof/sim/disk.h"

namespace keel::fuzz {
namespace index_target {

using storage::IndexEntry;
using storage::KeyIndex;
using storage::Revision;

constexpr char kPath[] = "/state/index";
constexpr Revision kNewest(std::numeric_limits<int64_t>::max());
constexpr storage::KeyInterval kAllKeys = {.unbounded = true};

void WriteFile(std::string_view input, storage::Disk* disk) {
  KEEL_CHECK_OK(disk->CreateDir("/state"));
  if (input.starts_with("KEEL")) {
    KEEL_CHECK_OK((*disk->Create(kPath))->Write(0, input));
    return;
  }
  storage::IndexDump dump;
  for (const std::string& record : SplitRecords(input)) {
    std::string_view block = record;
    dump.entries += TakeByte(&block);
    dump.blocks.emplace_back(block);
  }
  const auto writer = storage::IndexFileWriter::Create(disk, kPath, Revision(1));
  KEEL_CHECK_OK(writer);
  KEEL_CHECK_OK((*writer)->Add(dump));
  KEEL_CHECK_OK((*writer)->End(kNewest));
  KEEL_CHECK_OK((*writer)->Publish());
}

// Returns all entries, and checks that the keys ascend, that each can be found, and that the counts are right.
std::vector<std::pair<std::string, KeyIndex::Latest>> ReadAll(const KeyIndex& index) {
  std::vector<std::pair<std::string, KeyIndex::Latest>> all;
  size_t live = 0;
  for (bool done = false; !done;) {
    storage::EntryChunk chunk;
    const auto after = all.empty() ? std::nullopt : std::optional<std::string_view>(all.back().first);
    done = index.Read(kAllKeys, after, Revision(-1), SIZE_MAX, &chunk);
    for (size_t i = 0; i < chunk.size(); ++i) {
      KEEL_CHECK(all.empty() || all.back().first < chunk.key(i));
      const KeyIndex::Latest found = index.FindLatest(chunk.key(i)).value_or(KeyIndex::Latest{});
      KEEL_CHECK(found.entry.mod == chunk.entry(i).mod && found.entry.version == chunk.entry(i).version);
      KEEL_CHECK_GE(found.entry.mod.revision, Revision(0));
      live += found.entry.is_live() ? 1 : 0;
      all.emplace_back(chunk.key(i), found);
    }
  }
  storage::IndexCount count;
  KEEL_CHECK(index.Count(kAllKeys, kNewest, SIZE_MAX, &count));
  KEEL_CHECK(all.size() == index.size() && live == index.live_keys() && live == static_cast<size_t>(count.live));
  return all;
}

bool Run(std::string_view input) {
  sim::Ledger ledger;
  sim::SimDisk disk(1, &ledger);
  WriteFile(input, &disk);
  KeyIndex index;
  absl::Status loaded;
  {
    KeyIndex::Loader loader(&index, {.revision = Revision(20)});
    loaded = storage::LoadIndexFile(&disk, kPath, &loader).status();
  }
  if (!loaded.ok()) {
    KEEL_CHECK(absl::IsDataLoss(loaded) || absl::IsFailedPrecondition(loaded)) << loaded;
    KEEL_CHECK_EQ(index.size(), 0u) << "the history is replayed into this index next";
    return false;
  }
  // Check that the loaded index is writable: overwrite every key, insert another next to it, and erase keys.
  for (const auto& [key, latest] : ReadAll(index)) {
    index.Set(key, latest.entry, latest.lineage);
    index.Set(key + "+", latest.entry, latest.lineage);
  }
  for (const auto& [key, latest] : ReadAll(index)) index.Erase(key, latest.entry.mod);
  KEEL_CHECK(index.size() == 0 && index.live_keys() == 0);
  return true;
}

// Returns a seed with tombstones, leases and long histories.
// A long `prefix` makes keys too long to store inside a leaf.
std::string BlocksOf(int keys, const std::string& prefix) {
  KeyIndex index;
  for (int n = 0; n < keys; ++n) {
    IndexEntry entry{.mod = {.revision = Revision(10 + n), .sub = n % 3, .place = n % 2}, .stored_bytes = 100};
    if (n % 4 != 3) {
      entry.create = Revision(10);
      entry.version = 1 + n;
      entry.lease = storage::LeaseId(n % 2);
    }
    storage::Lineage lineage{.depth = uint64_t{9} * n};
    lineage.shortcuts.fill({.revision = Revision(5)});
    index.Set(absl::StrCat(prefix, n), entry, lineage);
  }
  storage::IndexDump dump;
  KEEL_CHECK(index.Dump(std::nullopt, SIZE_MAX, &dump));
  std::vector<std::string> records;
  records.reserve(dump.blocks.size());
  for (const std::string& block : dump.blocks) {
    std::string_view rest = block;
    uint64_t entries = 0;
    KEEL_CHECK(storage::TakeVarint(&rest, &entries) && entries <= UINT8_MAX);
    records.push_back(WithByte(entries, block));
  }
  return JoinRecords(records);
}

std::vector<std::string> Seeds() {
  const std::string blocks = JoinRecords({BlocksOf(5, "/a/"), BlocksOf(12, "/b/")});
  sim::Ledger ledger;
  sim::SimDisk disk(1, &ledger);
  WriteFile(blocks, &disk);
  return {blocks, *storage::ReadWhole(**disk.Open(kPath)), BlocksOf(220, "/many/"),
          JoinRecords({BlocksOf(3, std::string(510, 'k')), BlocksOf(3, std::string(600, 'l'))})};
}

}  // namespace index_target

Target IndexFileTarget() { return {"index_file", &index_target::Seeds, &index_target::Run}; }

}  // namespace keel::fuzz
