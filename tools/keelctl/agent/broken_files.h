#pragma once

#include <set>
#include <string>
#include "tools/keelctl/agent/file_outline.h"

namespace keel::ctl::agent {

// Says what the definition files that cannot be loaded were to define. It does no I/O.
class BrokenFiles {
 public:
  // Consul would load well-formed HCL and an empty file, so those do not keep the other files from taking effect.
  void Add(const FileOutline& outline, bool is_hcl);
  void AddEmpty(const std::string& file) { empty_files_.insert(file); }

  bool empty() const { return !may_define_anything_ && ids_.empty() && empty_files_.empty(); }
  // If so, nothing may be removed, because it or its successor may be in a file that is left out.
  bool may_define_anything() const { return may_define_anything_; }
  // Returns true if a file has an instance or a separate check with this id.
  bool Defines(const std::string& id) const { return ids_.contains(id); }
  bool IsEmpty(const std::string& file) const { return empty_files_.contains(file); }
  // Returns true if a file has a separate check that may be for this instance, or for the whole node.
  bool MayCheck(const std::string& instance) const { return checked_.contains("") || checked_.contains(instance); }

 private:
  bool may_define_anything_ = false;
  std::set<std::string> ids_;
  std::set<std::string> checked_;
  std::set<std::string> empty_files_;
};

}  // namespace keel::ctl::agent
