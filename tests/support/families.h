#pragma once

#include "server/store/apply/families.h"

namespace keel::server {

// These are declared again, so that a change of a layer's records does not compile the core's tests again.
namespace consul {
const CommandFamily& Family();
}
namespace zookeeper {
const CommandFamily& Family();
}

// Returns the command families for a test that links their models, but not the whole member.
inline const Families* TestFamilies() {
  static const Families* const families = new Families({&consul::Family(), &zookeeper::Family()});
  return families;
}

}  // namespace keel::server
