#include "storage/direct_appends.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "storage/disk.h"
#include "storage/filler.h"

namespace keel::storage {
namespace {

// A multiple of what any device asks for.
constexpr size_t kBlockBytes = 4096;
// Written in one call; more takes several.
constexpr size_t kBufferBytesMax = 1u << 20;
constexpr size_t kBufferBytesMin = 64u << 10;

constexpr uint64_t BlockStart(uint64_t offset) { return offset / kBlockBytes * kBlockBytes; }
constexpr uint64_t BlockEnd(uint64_t offset) { return BlockStart(offset + kBlockBytes - 1); }

}  // namespace

void DirectAppends::Free::operator()(char* memory) const { std::free(memory); }

std::unique_ptr<DirectAppends> DirectAppends::Open(int fd) {
  struct stat st;
  if (::fstat(fd, &st) != 0) return nullptr;
  // Another description of the same file: reads need no alignment on the first one.
  const int direct = ::open(absl::StrCat("/proc/self/fd/", fd).c_str(), O_WRONLY | O_DIRECT | O_CLOEXEC);
  if (direct < 0) return nullptr;
  return std::unique_ptr<DirectAppends>(new DirectAppends(fd, direct, static_cast<uint64_t>(st.st_size)));
}

DirectAppends::~DirectAppends() { ::close(direct_fd_); }

absl::Status DirectAppends::RecallHead(uint64_t offset) {
  if (offset == end_) return absl::OkStatus();
  const size_t head = offset - BlockStart(offset);
  for (size_t got = 0; got < head;) {
    const ssize_t n = ::pread(fd_, buffer_.get() + got, head - got, static_cast<off_t>(BlockStart(offset) + got));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return ErrnoStatus(errno, "read");
    if (n == 0) return ErrnoStatus(EIO, "read");  // Cut under our hands.
    got += static_cast<size_t>(n);
  }
  return absl::OkStatus();
}

void DirectAppends::MakeRoom(uint64_t bytes) {
  const size_t wanted = std::clamp<uint64_t>(bytes, kBufferBytesMin, kBufferBytesMax);
  if (wanted <= buffer_bytes_) return;
  std::unique_ptr<char, Free> larger(static_cast<char*>(std::aligned_alloc(kBlockBytes, wanted)));
  KEEL_CHECK(larger != nullptr) << "no memory for a buffer of " << wanted << " bytes";
  if (end_ != 0) std::memcpy(larger.get(), buffer_.get(), kBlockBytes);
  buffer_ = std::move(larger);
  buffer_bytes_ = wanted;
}

absl::StatusOr<bool> DirectAppends::Write(uint64_t offset, std::string_view bytes) {
  const uint64_t end = offset + bytes.size();
  file_bytes_ = std::max(file_bytes_, end);
  // The padding of the last block must not make the file longer.
  if (refused_ || BlockEnd(end) > file_bytes_) {
    end_ = 0;
    return false;
  }
  MakeRoom(BlockEnd(end) - BlockStart(offset));
  KEEL_RETURN_IF_ERROR(RecallHead(offset));
  end_ = 0;
  while (!bytes.empty()) {
    const uint64_t start = BlockStart(offset);
    const size_t head = offset - start;
    const size_t taken = std::min(bytes.size(), buffer_bytes_ - head);
    const size_t size = BlockEnd(head + taken);
    std::memcpy(buffer_.get() + head, bytes.data(), taken);
    MakeFiller(offset + taken, size - head - taken, buffer_.get() + head + taken);
    for (size_t written = 0; written < size;) {
      const ssize_t n =
          ::pwrite(direct_fd_, buffer_.get() + written, size - written, static_cast<off_t>(start + written));
      if (n < 0 && errno == EINTR) continue;
      if (n < 0 && errno == EINVAL) {
        refused_ = true;
        return false;
      }
      if (n < 0) return ErrnoStatus(errno, "write");
      written += static_cast<size_t>(n);
    }
    bytes.remove_prefix(taken);
    offset += taken;
    // The next write begins in the last block, which is to be the buffer's first.
    if (offset != BlockStart(offset) && size > kBlockBytes) {
      std::memcpy(buffer_.get(), buffer_.get() + size - kBlockBytes, kBlockBytes);
    }
  }
  end_ = offset;
  return true;
}

}  // namespace keel::storage
