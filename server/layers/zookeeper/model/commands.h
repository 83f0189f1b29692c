#pragma once

// The commands that change the tree, as the log holds them.

#include <variant>
#include "server/layers/zookeeper/model/records.h"

namespace keel::server::zookeeper {

// Opens a session, or moves it to a new connection. The error is kNotFound if the client must be told that it has
// expired. The first session makes the tree.
struct Connect {
  Session session;
  bool resumes = false;
  int64_t zxid_seen = 0;

  static auto Fields(auto& self) { return std::tie(self.session, self.resumes, self.zxid_seen); }
};

// Executes consecutive writes of one connection. Each has its own zxid and outcome. The result is a vector of Reply.
struct Writes {
  int64_t session = 0;
  int64_t connection = 0;
  int64_t now_millis = 0;
  Identities client = {};
  std::vector<std::string> requests = {};  // Each is as the client sent it, from its type on.
  // The session may own this many nodes. They are deleted in one step, for which every other write waits.
  int64_t ephemerals_max = INT64_MAX;

  static auto Fields(auto& self) {
    return std::tie(self.session, self.connection, self.now_millis, self.client, self.requests, self.ephemerals_max);
  }
};

// Ends a session and deletes its ephemeral nodes.
struct EndSession {
  int64_t session = 0;
  int64_t connection = 0;  // The connection that asks. Zero asks to end the session only if its lease has ended.

  static auto Fields(auto& self) { return std::tie(self.session, self.connection); }
};

// Deletes those of the nodes that have perished.
struct Sweep {
  int64_t now_millis = 0;
  std::vector<std::string> paths = {};

  static auto Fields(auto& self) { return std::tie(self.now_millis, self.paths); }
};

// One step of replacing or dropping the tree, which is closed to clients from the first step to the last.
struct Replace {
  enum class Step : int32_t {
    kCloseUnused = 0,  // Refuses if clients have created nodes.
    kClose = 1,
    kClear = 2,  // Deletes some keys. The result is not empty if there may be more.
    kAdd = 3,
    kOpen = 4,
    kDrop = 5,
  };

  int64_t run = 0;  // A random number other than zero. Closing the tree ends every other run.
  Step step = Step::kCloseUnused;
  std::vector<WholeNode> nodes = {};
  std::vector<Session> sessions = {};
  int64_t zxid = 0;  // The tree's zxids go on from at least this one.

  static auto Fields(auto& self) { return std::tie(self.run, self.step, self.nodes, self.sessions, self.zxid); }
};

// The log holds a command's position in this list.
using Command = std::variant<Connect, Writes, EndSession, Sweep, Replace>;

std::string EncodeCommand(const Command& command);
// Returns nullopt for what only a later version understands.
std::optional<Command> ParseCommand(std::string_view bytes);

}  // namespace keel::server::zookeeper
