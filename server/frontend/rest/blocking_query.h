#pragma once

#include <functional>
#include <string>
#include "server/frontend/rest/call.h"

namespace keel::server::rest {

// A read whose answer has an index, the revision of the last change of its keys. It may wait for a higher index.
struct BlockingQuery {
  using Render = std::function<absl::StatusOr<HttpResponse>(Reading&)>;

  Needs needs;  // The answer may change only together with one of these keys.
  Render render;
  // Queries of one name and user share their answers. An empty name shares nothing.
  std::string name;
  Consistency consistency = Consistency::kLinearizable;
  uint64_t known_index = 0;  // The query waits until its index is above this one, or for `wait`.
  absl::Duration wait;
  std::function<void(int64_t index, HttpResponse*)> add_headers = [](int64_t, HttpResponse*) {};
  // If set, it returns the part of the name that depends on the keys.
  std::function<std::string(Reading&)> variant = nullptr;
  // If set, the query also waits while the client has its answer already, and ends with the status 304 after `wait`.
  std::function<bool(const HttpResponse&)> is_known = nullptr;
  bool repeats_known = false;  // The wait for `is_known` ends with the answer, and not with 304.
  // The answer also changes with these keys. Unlike `needs`, they spend no rate and are not audited.
  std::vector<std::string> further_prefixes = {};
  size_t gzip_from_bytes = SIZE_MAX;  // A body of at least this size is compressed.
  bool waits_for_rate = false;        // A namespace's rate slows the query down instead of refusing it.
};

bool AcceptsGzip(const HttpRequest& request);
void Answer(Call& call, BlockingQuery query);

}  // namespace keel::server::rest
