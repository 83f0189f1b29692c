#pragma once

// The flags of the commands that read or write encrypted backups and archives.

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace keel::ctl {

inline void AddIdentityFlag(CLI::App* command, std::vector<std::string>* files) {
  command->add_option("--identity", *files, "decrypt with the age secret keys in this file; may be repeated");
}

inline void AddRecipientFlag(CLI::App* command, std::vector<std::string>* recipients) {
  command->add_option("--recipient", *recipients, "encrypt to this age public key (age1...); may be repeated");
}

}  // namespace keel::ctl
