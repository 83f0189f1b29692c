#include "tools/keelctl/cluster/named_member.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

bool HasId(const std::vector<Member>& members, uint64_t id) {
  return std::any_of(members.begin(), members.end(), [id](const Member& member) { return member.id == id; });
}

// Returns "n1 (8211f1d0f64f3269, http://10.0.0.1:2380), unstarted (91bc3c398fb3c146, http://10.0.0.2:2380)".
std::string Listed(const std::vector<Member>& members) {
  return absl::StrJoin(members, ", ", [](std::string* out, const Member& member) {
    absl::StrAppend(out, member.is_started() ? member.name : "unstarted", " (", absl::Hex(member.id), ", ",
                    absl::StrJoin(member.peer_urls, ","), ")");
  });
}

}  // namespace

absl::StatusOr<NamedMember> FindMember(const std::string& word, const std::vector<Member>& members) {
  const absl::StatusOr<uint64_t> id = ParseHexId(word);
  if (id.ok() && HasId(members, *id)) return NamedMember{.id = *id};
  std::vector<Member> called;
  std::copy_if(members.begin(), members.end(), std::back_inserter(called),
               [&word](const Member& member) { return member.is_started() && member.name == word; });
  if (called.size() == 1) return NamedMember{.id = called.front().id};
  if (called.size() > 1) {
    return absl::InvalidArgumentError(absl::StrCat(called.size(), " members are called '", word,
                                                   "', so name the one that is meant by its id: ", Listed(called)));
  }
  const std::string nobody =
      absl::StrCat("no member has the id or the name '", word, "'; the members are ", Listed(members));
  if (!id.ok()) return absl::InvalidArgumentError(nobody);
  return NamedMember{.id = *id, .doubt = nobody};
}

absl::StatusOr<NamedMember> AskForMember(Client& client, const std::string& word) {
  if (const absl::StatusOr<uint64_t> id = ParseHexId(word); id.ok()) {
    // Looks for the id with a serializable read first. A stale list is safe, because ids are never reused.
    KEEL_ASSIGN_OR_RETURN(const MembersResponse seen, client.cluster().List({.linearizable = false}));
    if (HasId(seen.members, *id)) return NamedMember{.id = *id};
  }
  KEEL_ASSIGN_OR_RETURN(const MembersResponse now, client.cluster().List());
  return FindMember(word, now.members);
}

}  // namespace keel::ctl
