#include "tools/keelctl/agent/broken_files.h"

namespace keel::ctl::agent {

void BrokenFiles::Add(const FileOutline& outline, bool is_hcl) {
  if (!is_hcl || !outline.is_whole) may_define_anything_ = true;
  // A check may stand at the top, or under a misspelt key.
  if (const std::string id = OutlineBlock{"", outline.settings}.Field("serviceid"); !id.empty()) checked_.insert(id);
  for (const OutlineBlock& block : outline.blocks) {
    if (const std::string id = block.Field("serviceid"); block.is_check() || !id.empty()) checked_.insert(id);
    if (is_hcl && !block.is_definition()) continue;
    if (block.Id().empty()) {
      may_define_anything_ = true;
    } else {
      ids_.insert(block.Id());
    }
  }
}

}  // namespace keel::ctl::agent
