#pragma once

#include <vector>
#include "proto/command.pb.h"
#include "storage/state/hidden_prefixes.h"

namespace keel::server {

struct CommandFamily;

// The command families that a member knows. Immutable.
class Families {
 public:
  static const Families& None();

  explicit Families(std::vector<const CommandFamily*> all);

  // Returns null for a family that only a later version knows.
  const CommandFamily* Find(uint32_t number) const;
  // Returns false if applying the command would stop the member, because only a later version knows it.
  bool Understand(const command::FamilyCommand& command) const;

  const std::vector<const CommandFamily*>& all() const { return all_; }
  const storage::HiddenPrefixes& private_prefixes() const { return private_prefixes_; }

 private:
  std::vector<const CommandFamily*> all_;
  storage::HiddenPrefixes private_prefixes_;
};

}  // namespace keel::server
