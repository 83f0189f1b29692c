#pragma once

#include <algorithm>
#include <vector>

namespace keel::ctl {

// Returns the options that a CLI::App declares itself. Newer versions of CLI11 also list those of its parents.
template <typename App>
auto OwnOptions(App& command) {
  auto options = command.get_options();
  if (command.get_parent() != nullptr) {
    const auto inherited = command.get_parent()->get_options();
    std::erase_if(options, [&](const auto* option) { return std::ranges::count(inherited, option) > 0; });
  }
  return options;
}

}  // namespace keel::ctl
