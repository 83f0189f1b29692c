#pragma once

#include <string>
#include "server/frontend/rest/call.h"
#include "server/layers/discovery/eureka/recent_changes.h"

namespace keel::server::eureka {

// Says which instances a read is about.
struct Selection {
  enum class Shape { kApplications, kApplication, kInstance, kDelta };

  Shape shape = Shape::kApplications;
  std::string app;    // Empty: all.
  std::string field;  // If not empty, this field of the document must be `value`, or list it.
  std::string value;
};

// Answers with the selected instances, as JSON if the caller accepts that and otherwise as XML.
void ReadRegistry(rest::Call& call, const Selection& selection, RecentChanges* changes);

}  // namespace keel::server::eureka
