#pragma once

#include <string>
#include <vector>

namespace keel::server {

// Host names that this process's resolver knows beside the real ones. One at a time.
class FakeNames {
 public:
  FakeNames() = default;
  // Ends the lookups that hang.
  ~FakeNames();
  FakeNames(const FakeNames&) = delete;
  FakeNames& operator=(const FakeNames&) = delete;

  void Set(const std::string& name, std::vector<std::string> addresses);
  // From now on its lookups take longer than anybody waits in a test.
  void Hang(const std::string& name) { Set(name, {}); }
  // Waits until so many lookups hang at a time.
  bool AwaitHanging(int count);
};

}  // namespace keel::server
