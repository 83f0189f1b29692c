#include "storage/export/bbolt_encoder.h"

#include <cstring>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "storage/import/bbolt_format.h"

namespace keel::storage {
namespace {

constexpr uint64_t kFreelistPage = 2;
constexpr uint64_t kFirstTreePage = 3;
// Every branch page gets at least this many children. With fewer, bbolt panics when it rebalances.
constexpr size_t kChildrenMin = 2;

size_t PagesOf(size_t node_bytes) { return (node_bytes + kBboltPageBytes - 1) / kBboltPageBytes; }

// Returns whether to close a leaf of size `bytes` before adding a pair of size `more`. A leaf that would waste over an
// eighth of its pages grows instead, so that values of just over half a page do not double the file.
bool EndsLeaf(size_t bytes, size_t more) {
  const size_t capacity = PagesOf(bytes) * kBboltPageBytes;
  return bytes + more > capacity && capacity - bytes <= capacity / 8;
}

// Writes the number in little-endian order and returns the position after it.
template <typename Number>
char* PutNumber(Number number, char* to) {
  std::memcpy(to, &number, sizeof number);
  return to + sizeof number;
}

}  // namespace

BboltEncoder::BboltEncoder() : next_page_(kFirstTreePage) {}

BboltEncoder::BboltEncoder(const BboltLayout& layout, std::string* out) : out_(out) {
  WriteMeta(0, layout);
  WriteMeta(1, layout);
  BeginNode(bbolt::kFreelist, 0, bbolt::kPageHeaderBytes);
}

void BboltEncoder::WriteMeta(uint64_t page, const BboltLayout& layout) {
  std::string meta;
  AppendLittleEndian32(bbolt::kMagic, &meta);
  AppendLittleEndian32(bbolt::kVersion, &meta);
  AppendLittleEndian32(kBboltPageBytes, &meta);
  AppendLittleEndian32(0, &meta);  // Flags.
  AppendLittleEndian64(layout.root_page, &meta);
  AppendLittleEndian64(0, &meta);  // The root bucket's sequence.
  AppendLittleEndian64(kFreelistPage, &meta);
  AppendLittleEndian64(layout.pages, &meta);
  AppendLittleEndian64(page, &meta);  // The transaction id. bbolt writes transaction n to page n % 2.
  AppendLittleEndian64(bbolt::Fnv1a(meta), &meta);
  meta.copy(BeginNode(bbolt::kMeta, 0, bbolt::kPageHeaderBytes + meta.size()), meta.size());
}

char* BboltEncoder::BeginNode(uint16_t flags, size_t count, size_t bytes) {
  const size_t pages = PagesOf(bytes);
  const uint64_t page = std::exchange(next_page_, next_page_ + pages);
  if (out_ == nullptr) return nullptr;
  const size_t begin = out_->size();
  out_->resize(begin + pages * kBboltPageBytes);
  char* to = PutNumber(page, out_->data() + begin);
  to = PutNumber(flags, to);
  to = PutNumber(static_cast<uint16_t>(count), to);
  return PutNumber(static_cast<uint32_t>(pages - 1), to);
}

void BboltEncoder::BeginBucket(std::string_view name) {
  EndBucket();
  bucket_.emplace(name);
}

void BboltEncoder::EndBucket() {
  if (!bucket_.has_value()) return;
  const bool is_new = roots_.emplace(*bucket_, EndTree()).second;
  KEEL_CHECK(is_new) << "bucket " << *bucket_;
  bucket_.reset();
}

void BboltEncoder::Add(std::string_view key, std::string_view value) {
  const size_t bytes = bbolt::kElementBytes + key.size() + value.size();
  if (EndsLeaf(bbolt::kPageHeaderBytes + leaf_bytes_, bytes)) WriteLeaf();
  if (pairs_.empty()) first_key_ = key;
  pairs_.push_back({static_cast<uint32_t>(key.size()), static_cast<uint32_t>(value.size())});
  leaf_bytes_ += bytes;
  if (out_ != nullptr) pair_bytes_.append(key).append(value);
}

void BboltEncoder::WriteLeaf() {
  const uint64_t page = next_page_;
  if (char* to = BeginNode(bbolt::kLeaf, pairs_.size(), bbolt::kPageHeaderBytes + leaf_bytes_)) {
    const char* pair = to + pairs_.size() * bbolt::kElementBytes;
    for (const PairSize& size : pairs_) {
      const auto distance = static_cast<uint32_t>(pair - to);
      to = PutNumber(element_flags_, to);
      to = PutNumber(distance, to);
      to = PutNumber(size.key_bytes, to);
      to = PutNumber(size.value_bytes, to);
      pair += size.key_bytes + size.value_bytes;
    }
    pair_bytes_.copy(to, pair_bytes_.size());
  }
  pairs_.clear();
  pair_bytes_.clear();
  leaf_bytes_ = 0;
  AddChild(0, {.first_key = std::exchange(first_key_, {}), .page = page});
}

void BboltEncoder::AddChild(size_t level, Child child) {
  if (level == levels_.size()) levels_.emplace_back();
  Level& open = levels_[level];
  const bool is_full = bbolt::kPageHeaderBytes + open.bytes > kBboltPageBytes;
  open.bytes += bbolt::kElementBytes + child.first_key.size();
  open.children.push_back(std::move(child));
  // Writes a full branch but holds back kChildrenMin children, so that the level's last branch has enough.
  if (is_full && open.children.size() >= 2 * kChildrenMin) WriteBranch(level, open.children.size() - kChildrenMin);
}

void BboltEncoder::WriteBranch(size_t level, size_t count) {
  std::vector<Child>& children = levels_[level].children;
  size_t bytes = count * bbolt::kElementBytes;
  for (size_t i = 0; i < count; ++i) bytes += children[i].first_key.size();
  const uint64_t page = next_page_;
  if (char* to = BeginNode(bbolt::kBranch, count, bbolt::kPageHeaderBytes + bytes)) {
    char* key = to + count * bbolt::kElementBytes;
    for (size_t i = 0; i < count; ++i) {
      const std::string& first_key = children[i].first_key;
      to = PutNumber(static_cast<uint32_t>(key - to), to);
      to = PutNumber(static_cast<uint32_t>(first_key.size()), to);
      to = PutNumber(children[i].page, to);
      key += first_key.copy(key, first_key.size());
    }
  }
  Child branch{.first_key = std::move(children.front().first_key), .page = page};
  children.erase(children.begin(), children.begin() + static_cast<ptrdiff_t>(count));
  levels_[level].bytes -= bytes;
  AddChild(level + 1, std::move(branch));
}

uint64_t BboltEncoder::EndTree() {
  WriteLeaf();  // The leaf is empty only in an empty bucket, because a full leaf is written when the next pair arrives.
  for (size_t level = 0; levels_[level].children.size() > 1; ++level) {
    WriteBranch(level, levels_[level].children.size());
  }
  const uint64_t root = levels_.back().children.front().page;
  levels_.clear();
  return root;
}

BboltLayout BboltEncoder::Finish() {
  EndBucket();
  element_flags_ = bbolt::kBucketElement;
  for (const auto& [name, root] : roots_) {
    std::string bucket;
    AppendLittleEndian64(root, &bucket);
    AppendLittleEndian64(0, &bucket);  // The bucket's sequence.
    Add(name, bucket);
  }
  const uint64_t root = EndTree();
  return {.root_page = root, .pages = next_page_};
}

}  // namespace keel::storage
