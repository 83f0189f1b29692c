#pragma once

// Decides in which order reads and watches try the endpoints, according to ClientOptions::read_from. Does no I/O.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "keel/maintenance.h"
#include "keel/options.h"

namespace keel::client {

class ReadOrder {
 public:
  // `seed` decides among endpoints that are about equally near, so that clients spread over them.
  ReadOrder(ReadFrom read_from, uint64_t seed, std::string zone = "")
      : read_from_(read_from), seed_(seed), zone_(std::move(zone)) {}

  // Records an endpoint's answer to Status. Returns whether the endpoint is of the wanted zone and kind.
  bool Note(const std::string& endpoint, const absl::StatusOr<StatusResponse>& status, absl::Duration took);
  void KeepOnly(const std::vector<std::string>& endpoints);

  // Returns the endpoints that can serve reads, best first.
  std::vector<std::string> Endpoints() const;

 private:
  struct Known {
    int tier = 0;  // A lower tier comes first, however far away it is.
    absl::Duration round_trip;
  };

  ReadFrom read_from_;
  uint64_t seed_;
  std::string zone_;
  std::map<std::string, Known> known_;
};

}  // namespace keel::client
