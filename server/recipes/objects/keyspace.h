#pragma once

#include <optional>
#include <string>
#include <vector>

#include "records/kv.h"
#include "server/recipes/objects/selection.h"

namespace keel::server {
struct FamilyRequest;
}  // namespace keel::server

namespace keel::server::objects {

// The keys of a member, of a cluster that keelctl talks to, or of a restored archive. Calls block, and use the user's
// rights. A revision of zero means the present.
class KeyReader {
 public:
  struct Page {
    std::vector<records::Pair> pairs;
    int64_t count = 0;     // The number of keys in the whole span.
    int64_t revision = 0;  // The present revision.
  };

  virtual ~KeyReader() = default;

  virtual absl::StatusOr<Page> Read(const Span& span, int64_t revision, int64_t limit) = 0;
  // Reads a further key of an object whose main key the user has read. A member does that with its own rights. Returns
  // an empty value if the key is absent.
  virtual absl::StatusOr<std::string> ReadPart(const std::string& key, int64_t revision);
};

class Keyspace : public KeyReader {
 public:
  virtual absl::StatusOr<records::TxnResult> Commit(const records::Txn& txn) = 0;
  virtual absl::StatusOr<bool> HasLease(int64_t id) = 0;
};

// Only a member can execute the commands of a layer.
class MemberKeyspace : public Keyspace {
 public:
  virtual absl::StatusOr<std::string> Execute(FamilyRequest request) = 0;
};

}  // namespace keel::server::objects
