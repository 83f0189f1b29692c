#include "server/store/apply/families.h"

#include <algorithm>
#include "base/check.h"
#include "server/store/apply/command_family.h"

namespace keel::server {

const Families& Families::None() {
  static const Families& none = *new Families(std::vector<const CommandFamily*>());
  return none;
}

Families::Families(std::vector<const CommandFamily*> all) : all_(std::move(all)) {
  std::vector<std::string> prefixes;
  for (const CommandFamily* const family : all_) {
    KEEL_CHECK(Find(family->number) == family) << "two command families have the number " << family->number;
    prefixes.push_back(family->private_prefix);
  }
  private_prefixes_ = storage::HiddenPrefixes(std::move(prefixes));
}

const CommandFamily* Families::Find(uint32_t number) const {
  const auto found = std::ranges::find(all_, number, &CommandFamily::number);
  return found == all_.end() ? nullptr : *found;
}

bool Families::Understand(const command::FamilyCommand& command) const {
  const CommandFamily* const family = Find(command.family());
  return family != nullptr && family->parse(command.request()) != nullptr;
}

}  // namespace keel::server
