#pragma once

#include <string>
#include <string_view>
#include "absl/status/status.h"

namespace keel::server {

// Gives an error of base/errors.h the text by which etcd's clients know it. Any other status is returned as it is.
absl::Status InEtcdWords(const absl::Status& status);
// Does the same for the bare text of such an error.
std::string EtcdTextOf(std::string_view text);

}  // namespace keel::server
