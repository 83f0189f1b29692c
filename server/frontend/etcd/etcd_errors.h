#pragma once

#include <string>
#include <string_view>
#include "absl/status/status.h"

namespace keel::server {

// Rewrites an error of base/errors.h with the text that etcd's clients expect. Returns any other status unchanged.
absl::Status InEtcdWords(const absl::Status& status);
// Like InEtcdWords(), but takes and returns only the error's text.
std::string EtcdTextOf(std::string_view text);

}  // namespace keel::server
