#pragma once

#include "server/layers/discovery/model/family.h"
#include "server/layers/zookeeper/model/family.h"

namespace keel::server {

// Returns the command families for a test that links their models, but not the whole member.
inline const Families* TestFamilies() {
  static const Families* const families = new Families({&consul::Family(), &zookeeper::Family()});
  return families;
}

}  // namespace keel::server
