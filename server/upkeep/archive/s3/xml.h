#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace keel::server::archive::s3 {

// The texts of an XML answer, by the paths of their elements, such as "/Error/Code".
class Xml {
 public:
  // A document that is malformed, too deeply nested or too large, or that has a DTD, yields no elements.
  explicit Xml(std::string_view document);

  bool Has(const std::string& path) const { return texts_.contains(path); }
  std::vector<std::string> All(const std::string& path) const {
    return Has(path) ? texts_.at(path) : std::vector<std::string>();
  }
  // Returns an empty string if there is no such element.
  std::string First(const std::string& path) const { return Has(path) ? texts_.at(path).front() : ""; }

  static std::string Escape(const std::string& text);

 private:
  std::map<std::string, std::vector<std::string>> texts_;
};

}  // namespace keel::server::archive::s3
