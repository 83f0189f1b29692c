#pragma once

// What the catalog record of a Consul or Eureka instance says from version 0.4 on, besides the fields of service.h.

#include <map>
#include <string>
#include <string_view>

namespace keel::records {

struct InstanceChecks {
  std::string name = {};  // The service's name as it was registered. It is empty if the key has that spelling.
  std::map<std::string, std::string> statuses = {};  // Each check's id has "passing", "warning" or "critical".

  bool warns() const;
};

// Adds the fields that are not empty to the result of EncodeCatalogRecord(). Apply calls it.
std::string WithChecks(std::string record, const InstanceChecks& checks);
InstanceChecks DecodeChecks(std::string_view record);

}  // namespace keel::records
