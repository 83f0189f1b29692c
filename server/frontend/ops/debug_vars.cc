#include "server/frontend/ops/debug_vars.h"

#include <sys/resource.h>
#include <unistd.h>

#include <cstdint>
#include <fstream>
#include <iterator>
#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/node.h"

namespace keel::server {
namespace {

using Json = nlohmann::ordered_json;

Json CommandLine() {
  std::ifstream file("/proc/self/cmdline", std::ios::binary);
  const std::string text{std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
  Json words = Json::array();
  bool follows_secret_flag = false;
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find('\0', at), text.size());
    std::string word = text.substr(at, end - at);
    // Hides the values of flags that may hold credentials, because this page needs no login.
    const std::string flag = word.substr(0, word.find('='));
    const bool is_secret = flag.starts_with('-') && (flag.ends_with("-command") || flag.ends_with("-password") ||
                                                     flag.ends_with("discovery-proxy") || flag.ends_with("-digest"));
    if (std::exchange(follows_secret_flag, is_secret && flag == word)) {
      word = "[hidden]";
    } else if (is_secret && flag != word) {
      word = flag + "=[hidden]";
    }
    words.push_back(word);
    at = end + 1;
  }
  return words;
}

uint64_t DescriptorLimit() {
  rlimit limit{};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 0;
}

// Reports memory use under the field names of Go's runtime. The heap figures exclude shared pages, which are mostly the
// program's own code.
Json Memory() {
  std::ifstream statm("/proc/self/statm");
  uint64_t all = 0;
  uint64_t resident = 0;
  uint64_t shared = 0;
  statm >> all >> resident >> shared;
  const auto page = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  const uint64_t own = (resident - std::min(shared, resident)) * page;
  return {{"Alloc", own}, {"Sys", resident * page}, {"HeapAlloc", own}, {"HeapSys", own}, {"HeapInuse", own}};
}

std::string Hex(raft::MemberId id) { return absl::StrCat(absl::Hex(id.value())); }

const char* NameOf(raft::Role role) {
  switch (role) {
    case raft::Role::kLeader:
      return "StateLeader";
    case raft::Role::kCandidate:
      return "StateCandidate";
    case raft::Role::kPreCandidate:
      return "StatePreCandidate";
    case raft::Role::kFollower:
      break;
  }
  return "StateFollower";
}

const char* NameOf(raft::FollowerStatus::State state) {
  switch (state) {
    case raft::FollowerStatus::State::kReplicate:
      return "StateReplicate";
    case raft::FollowerStatus::State::kSnapshot:
      return "StateSnapshot";
    case raft::FollowerStatus::State::kProbe:
      break;
  }
  return "StateProbe";
}

Json Raft(const raft::NodeStatus& status) {
  const raft::CoreStatus& core = status.core;
  Json progress = Json::object();
  if (core.role == raft::Role::kLeader) {
    const uint64_t last = core.last.index.value();
    progress[Hex(core.id)] = {{"match", last}, {"next", last + 1}, {"state", "StateReplicate"}};
  }
  for (const raft::FollowerStatus& follower : status.followers) {
    progress[Hex(follower.id)] = {
        {"match", follower.match.value()}, {"next", follower.next.value()}, {"state", NameOf(follower.state)}};
  }
  return {{"id", Hex(core.id)},
          {"term", core.term.value()},
          {"commit", core.commit.value()},
          {"lead", Hex(core.leader)},
          {"raftState", NameOf(core.role)},
          {"applied", core.applied.value()},
          {"progress", std::move(progress)},
          {"leadtransferee", Hex(core.transfer_target)}};
}

}  // namespace

std::string DebugVars(const Member& member) {
  const Json vars = {{"cmdline", CommandLine()},
                     {"file_descriptor_limit", DescriptorLimit()},
                     {"memstats", Memory()},
                     {"raft.status", Raft(member.node->status())}};
  // Replaces invalid UTF-8, which the command line may contain.
  return vars.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

}  // namespace keel::server
