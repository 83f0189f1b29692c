#pragma once

#include "server/recipes/objects/model.h"

namespace keel::server {

// Returns the objects of all layers. It needs no running member.
const objects::Model& ObjectModel();

}  // namespace keel::server
