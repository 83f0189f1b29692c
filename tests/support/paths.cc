#include "tests/support/paths.h"

namespace keel {

std::string SourcePath(const std::string& relative) {
  return relative.empty() ? KEEL_SOURCE_DIR : KEEL_SOURCE_DIR "/" + relative;
}

std::string BuildPath(const std::string& relative) {
  return relative.empty() ? KEEL_BUILD_DIR : KEEL_BUILD_DIR "/" + relative;
}

const char* const KEELD_PATH = KEEL_BUILD_DIR "/tools/keeld/keeld";
const char* const KEELCTL_PATH = KEEL_BUILD_DIR "/tools/keelctl/keelctl";

}  // namespace keel
