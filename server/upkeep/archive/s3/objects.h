#pragma once

// Lists, reads, writes and removes objects. The errors are those of errors.h.

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/sha256.h"
#include "server/upkeep/archive/chunk_sink.h"
#include "server/upkeep/archive/s3/session.h"

namespace keel::server::archive::s3 {

// Returns the names of the objects directly below `prefix`, ascending. It asks only for those that begin with
// `begin` and sort after `after`.
absl::StatusOr<std::vector<std::string>> ListObjects(Session& session, const Address& prefix,
                                                     const std::string& begin = "", const std::string& after = "");

// Passes up to `bytes_max` bytes from `offset` to `sink`, and sets `*size` to the object's size before it does. If the
// object has nothing at `offset`, the size is 0. REQUIRES: `bytes_max` is positive.
absl::Status ReadObject(Session& session, const Address& object, uint64_t offset, uint64_t bytes_max, uint64_t* size,
                        ChunkSink sink);

absl::Status RemoveObject(Session& session, const Address& object);

// Writes an object of unknown length, in parts if it is large. The object appears whole in Finish(), or not at all.
// Owned by one thread.
class Upload {
 public:
  // An object up to this size takes a single request.
  static constexpr size_t kPartBytes = 8u << 20;

  Upload(Session& session, Address object) : session_(session), object_(std::move(object)) {}
  // Tries to remove the parts of an unfinished upload.
  ~Upload();
  Upload(const Upload&) = delete;
  Upload& operator=(const Upload&) = delete;

  // Checks that objects may be written below `prefix`, by beginning an upload and abandoning it.
  static absl::Status Probe(Session& session, const Address& prefix);

  absl::Status Append(std::string_view bytes);
  absl::Status Finish();

 private:
  absl::Status Begin();
  absl::Status SendPart();
  bool IsStored();
  absl::StatusOr<std::string> PutPending(Fields query);

  Session& session_;
  const Address object_;
  std::string pending_;
  std::string id_;  // Names the multipart upload while one is open.
  int parts_ = 0;
  Sha256 sent_;
  uint64_t sent_bytes_ = 0;
  std::string part_list_;  // The XML elements for the parts that were sent.
};

}  // namespace keel::server::archive::s3
