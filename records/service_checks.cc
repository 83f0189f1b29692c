#include "records/service_checks.h"

#include <algorithm>
#include "records/json_members.h"

namespace keel::records {

bool InstanceChecks::warns() const {
  return std::ranges::any_of(statuses, [](const auto& check) { return check.second == "warning"; });
}

std::string WithChecks(std::string record, const InstanceChecks& checks) {
  if (!checks.name.empty()) record.insert(record.size() - 1, R"(,"name":)" + DumpRecord(checks.name));
  if (!checks.statuses.empty()) record.insert(record.size() - 1, R"(,"checks":)" + DumpRecord(checks.statuses));
  return record;
}

InstanceChecks DecodeChecks(std::string_view record) {
  const nlohmann::json parsed = ParseJsonRecord(record);
  InstanceChecks checks{.name = TextOf(parsed, "name")};
  for (const auto& [id, status] : MemberOf(parsed, "checks").items()) {
    if (status.is_string()) checks.statuses[id] = status.get<std::string>();
  }
  return checks;
}

}  // namespace keel::records
