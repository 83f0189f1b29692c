#pragma once

#include <string>
#include <vector>

#include "base/random.h"
#include "tests/cluster/auth/model.h"

namespace keel::test {

struct Step {
  std::string method;
  std::string request;  // In text format.
  int token = Model::kNoToken;
};

// Generates random requests of users and administrators. It consults the model only so that most requests succeed.
class AuthTraffic {
 public:
  explicit AuthTraffic(uint64_t seed) : random_(seed) {}
  Step Next(const Model& model);

 private:
  Step Administration();
  Step Use();
  std::string Key() { return "key:" + Quoted(Pick(ModelKeys())); }
  std::string Range();
  std::string Put();
  std::string Maybe(const std::string& field) { return random_.Chance(0.35) ? " " + field : ""; }
  std::string Txn(int depth, bool* may_write);
  template <typename Item = std::string>
  Item Pick(const std::vector<Item>& items) {
    return items[random_.Below(items.size())];
  }

  Random random_;
};

}  // namespace keel::test
