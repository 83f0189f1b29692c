#include "server/cluster/healing/naming.h"

#include <algorithm>
#include <utility>
#include "absl/strings/str_cat.h"

namespace keel::server {

bool TakesAnothersName(const joining::Standing& own, std::map<uint64_t, std::string> names, const Survey& survey) {
  const joining::Standing* const lister = Fellows(own, survey).Newest([&own](const joining::Standing& other) {
    return &other != &own && HasState(other) && (other.applied_index() >= own.last_index() || !HasState(own));
  });
  if (lister != nullptr) {
    std::map<uint64_t, std::string> on_disk = std::exchange(names, {});
    for (const joining::Standing::Member& listed : lister->members())
      names[listed.id()] = listed.name().empty() ? on_disk[listed.id()] : listed.name();
  }
  if (names[own.member_id()] == own.name()) return false;
  for (const joining::Standing& other : survey.answers) {
    if (other.cluster_id() == own.cluster_id() && other.name() != own.name()) names.erase(other.member_id());
  }
  return std::ranges::any_of(names, [&own](const auto& listed) { return listed.second == own.name(); });
}

std::string MisnamedText(const std::string& name, const std::string& owner) {
  return absl::StrCat(name, " has the data directory of ", owner, "; give ", name,
                      " its own, or an empty one if that is lost. If this is the latest directory of ", owner,
                      ", you can also start it with --name=", owner);
}

}  // namespace keel::server
