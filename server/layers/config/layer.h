#pragma once

namespace keel::server {

class Layer;

// Serves configuration releases on the client port (docs/config-releases.md).
const Layer* ConfigLayer();

}  // namespace keel::server
