#pragma once

#include <string>
#include <vector>

namespace keel::ctl::agent {

// Returns false if this HCL has only settings.
bool HasDefinitions(const std::string& text);

// Guesses from the text of definition files that cannot be loaded what they were to define. It does no I/O.
class BrokenFiles {
 public:
  // `text` is JSON or HCL.
  void Add(std::string text);

  bool empty() const { return files_.empty(); }
  bool Names(const std::string& id) const;
  // Returns true if a file has a separate check that may be for this instance, or for the whole node.
  bool MayCheck(const std::string& instance) const;

 private:
  struct File {
    std::string text;
    bool has_service_check = false;
    bool has_node_check = false;
  };
  std::vector<File> files_;
};

}  // namespace keel::ctl::agent
