#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/upkeep/archive/age/keys.h"
#include "server/upkeep/archive/chunk_sink.h"
#include "storage/encryption/keyring.h"

namespace keel::server::archive {
namespace s3 {
class Session;
}  // namespace s3

// Reports how many bytes of a step are done. `step` is a word such as "checking".
using ByteProgress = std::function<void(const std::string& step, uint64_t done, uint64_t total)>;

// The place where an archive's files are: a directory, or s3://BUCKET/PREFIX. With any other URL, every operation
// fails. Copies share their connections. Thread-safe.
class Location {
 public:
  struct Options {
    std::vector<age::Identity> identities;  // Without any, encrypted files can be checked but not read.
    ByteProgress progress;                  // It may be null, and is called by one thread at a time.
    const std::atomic<bool>* cancelled = nullptr;
    storage::Keyring member_keys = {};  // They open the pieces that were copied out of an encrypted data directory.
    bool skips_forbidden = false;  // A file that lacks rights or an identity ends no check, but counts as unusable.
  };

  Location() = default;
  // The conversion is implicit, because a name is enough for most callers. It does no I/O.
  Location(const std::string& name) : Location(name, Options()) {}
  Location(std::string name, Options options);

  const std::string& name() const { return name_; }
  const Options& options() const { return options_; }
  bool is_bucket() const { return session_ != nullptr; }

  // Fails if a directory's volume is not mounted. Its bare mount point may have stale files, and would hide new ones.
  absl::Status CheckMounted() const;

  // Returns the names of the files, ascending. A missing directory is kNotFound. A missing bucket is not.
  // It may leave out the names that lack the beginning `begin`, or do not sort after `after`.
  absl::StatusOr<std::vector<std::string>> List(const std::string& begin = "", const std::string& after = "") const;
  // Passes up to `bytes_max` bytes of a file to `sink`, and returns the size of the whole file.
  absl::StatusOr<uint64_t> Read(const std::string& file, uint64_t offset, uint64_t bytes_max, ChunkSink sink) const;
  absl::Status Remove(const std::string& file) const;

  // Stores what `write` gives its sink, unless `write` fails. REQUIRES: is_bucket().
  absl::Status Upload(const std::string& file, absl::FunctionRef<absl::Status(ChunkSink)> write) const;
  // Checks that uploads are allowed, without making an object. REQUIRES: is_bucket().
  absl::Status ProbeUpload() const;
  // Checks that objects can be read, by writing a small one. It is removed if that is allowed. REQUIRES: is_bucket().
  absl::Status ProbeRead() const;
  // Checks that objects may be removed, by removing one that does not exist. REQUIRES: is_bucket().
  absl::Status ProbeRemoval() const;

 private:
  std::string name_;
  Options options_;
  std::shared_ptr<s3::Session> session_;
};

}  // namespace keel::server::archive
