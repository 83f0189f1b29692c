#pragma once

// Keeps --drill away from the files of the original.

#include <string>
#include "absl/status/status.h"
#include "proto/joining.pb.h"

namespace keel::server {

// Returns the value for Record.place, which differs between a directory and its copies.
std::string PlaceOfDirectory(const std::string& data_dir);

// Fails if the member itself has run on the directory, or if a write there could reach another directory.
absl::Status CheckIsSeparateCopy(const std::string& data_dir, const joining::Record& record);

}  // namespace keel::server
