#pragma once

// Finds the member that a word on the command line names.

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "keel/client.h"
#include "keel/cluster.h"

namespace keel::ctl {

struct NamedMember {
  uint64_t id = 0;
  // If no member has `id`, this message says so and lists the members. Otherwise it is empty.
  std::string doubt = {};
};

// Finds a member by its hexadecimal id, or else by its name. An unknown id is returned with `doubt` set, so that the
// caller can still send it and get etcd's error text. An unknown or ambiguous name is kInvalidArgument. Pure.
absl::StatusOr<NamedMember> FindMember(const std::string& word, const std::vector<Member>& members);

// Fetches the member list and calls FindMember(). It works without a leader if `word` is an id that the endpoint knows.
absl::StatusOr<NamedMember> AskForMember(Client& client, const std::string& word);

}  // namespace keel::ctl
