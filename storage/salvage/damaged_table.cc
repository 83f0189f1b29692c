#include "storage/salvage/damaged_table.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <map>
#include <string_view>
#include <utility>

#include "absl/strings/numbers.h"
#include "base/bytes.h"
#include "base/status_macros.h"
#include "rocksdb/file_system.h"
#include "rocksdb/sst_file_reader.h"
#include "storage/state/encrypted_files.h"
#include "storage/state/rocks_engine.h"
#include "storage/state/rocks_scrub.h"

namespace keel::storage {
namespace {

constexpr size_t kSectorBytes = 4096;

// An empty block is all zeroes, also in the byte that names its compression, and ends with its checksum.
struct EmptyBlock {
  uint64_t bytes = 0;
  std::optional<uint32_t> checksum;

  std::string Content() const {
    std::string content(bytes + 1, '\0');
    AppendLittleEndian32(checksum.value_or(0), &content);
    return content;
  }
};
using EmptyBlocks = std::map<uint64_t, EmptyBlock>;  // The key is the offset.

class TableWithEmptyBlocks final : public rocksdb::FSRandomAccessFileOwnerWrapper {
 public:
  TableWithEmptyBlocks(std::unique_ptr<rocksdb::FSRandomAccessFile> file, const EmptyBlocks* blocks)
      : FSRandomAccessFileOwnerWrapper(std::move(file)), blocks_(*blocks) {}

  rocksdb::IOStatus Read(uint64_t offset, size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* /*context*/) const override {
    rocksdb::IOStatus status = ReadSoundSectors(offset, size, options, result, scratch);
    if (!status.ok()) return status;
    const uint64_t end = offset + result->size();
    auto block = blocks_.upper_bound(offset);
    if (block != blocks_.begin()) --block;
    for (; block != blocks_.end() && block->first < end; ++block) {
      const std::string content = block->second.Content();
      const uint64_t from = std::max(offset, block->first);
      if (from - block->first < content.size())
        content.copy(scratch + (from - offset), end - from, from - block->first);
    }
    return status;
  }

 private:
  // A sector that the device cannot read counts as zeroes, so that it costs only the blocks which lie in it.
  rocksdb::IOStatus ReadSoundSectors(uint64_t offset, size_t size, const rocksdb::IOOptions& options,
                                     rocksdb::Slice* result, char* scratch) const {
    const auto is_unreadable = [](const rocksdb::IOStatus& status) { return IsDeviceError(FromRocks(status, "read")); };
    rocksdb::IOStatus status = target()->Read(offset, size, options, result, scratch, nullptr);
    if (!is_unreadable(status)) return status;
    std::fill_n(scratch, size, '\0');
    for (size_t done = 0; done < size;) {
      const size_t step = std::min<size_t>(size - done, kSectorBytes - (offset + done) % kSectorBytes);
      status = target()->Read(offset + done, step, options, result, scratch + done, nullptr);
      if (!status.ok() && !is_unreadable(status)) return status;
      done += step;
    }
    *result = rocksdb::Slice(scratch, size);
    return rocksdb::IOStatus::OK();
  }

  const EmptyBlocks& blocks_;
};

std::optional<uint64_t> NumberAfter(std::string_view label, const std::string& text) {
  const size_t at = text.rfind(label);
  if (at == std::string::npos) return std::nullopt;
  const size_t first = at + label.size();
  uint64_t number = 0;
  if (!absl::SimpleAtoi(text.substr(first, text.find_first_not_of("0123456789", first) - first), &number))
    return std::nullopt;
  return number;
}

// RocksDB's error is the only source of a block's place, and of the checksum that it has computed. So the first error
// empties the block, and the second one gives that its checksum. Returns false for any other error.
bool EmptyBlockOf(const std::string& error, uint64_t data_bytes, EmptyBlocks* blocks) {
  const std::optional<uint64_t> computed = NumberAfter("computed = ", error);
  const std::optional<uint64_t> offset = NumberAfter(" offset ", error);
  const std::optional<uint64_t> bytes = NumberAfter(" size ", error);
  // The blocks behind the data describe it, so an empty one there would give wrong results.
  if (!computed.has_value() || !offset.has_value() || !bytes.has_value() || *offset + *bytes > data_bytes) return false;
  const auto [block, is_new] = blocks->try_emplace(*offset, EmptyBlock{.bytes = *bytes, .checksum = std::nullopt});
  return is_new || !std::exchange(block->second.checksum, static_cast<uint32_t>(*computed)).has_value();
}

}  // namespace

class TableProber::Files final : public rocksdb::FileSystemWrapper {
 public:
  Files() : FileSystemWrapper(EncryptedFiles()) {}

  const char* Name() const override { return "KeelDamagedTables"; }

  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    rocksdb::IOStatus status = target()->NewRandomAccessFile(path, options, file, context);
    const auto blocks = tables_.find(std::filesystem::path(path).filename());
    if (status.ok() && blocks != tables_.end())
      *file = std::make_unique<TableWithEmptyBlocks>(std::move(*file), &blocks->second);
    return status;
  }

  EmptyBlocks* Add(const std::string& path) { return &tables_[std::filesystem::path(path).filename()]; }

 private:
  std::map<std::string, EmptyBlocks> tables_;
};

TableProber::TableProber() : files_(std::make_shared<Files>()), env_(rocksdb::NewCompositeEnv(files_)) {}

absl::StatusOr<ProbedTable> TableProber::Probe(const std::string& path) {
  EmptyBlocks* const blocks = files_->Add(path);
  rocksdb::Options options;
  options.env = env();
  rocksdb::SstFileReader reader(options);
  KEEL_RETURN_IF_ERROR(FromOwnFiles(reader.Open(path), path));
  ProbedTable table{.family = reader.GetTableProperties()->column_family_name, .gaps = {}};
  const rocksdb::ReadOptions read;
  TableGap gap;  // It follows the last entry that has been read.
  bool is_in_gap = false;
  while (true) {
    const std::unique_ptr<rocksdb::Iterator> it(reader.NewIterator(read));
    for (it->Seek(gap.after_key.value_or("")); it->Valid(); it->Next()) {
      if (gap.after_key == it->key().ToStringView()) continue;
      if (std::exchange(is_in_gap, false)) table.gaps.push_back({gap.after_key, gap.after_value, it->key().ToString()});
      gap.after_key = it->key().ToStringView();
      gap.after_value = it->value().ToStringView();
    }
    if (it->status().ok()) break;
    if (!EmptyBlockOf(it->status().ToString(), reader.GetTableProperties()->data_size, blocks))
      return FromOwnFiles(it->status(), path);
    is_in_gap = true;
  }
  gap.is_at_end = true;
  if (is_in_gap) table.gaps.push_back(std::move(gap));
  return table;
}

}  // namespace keel::storage
