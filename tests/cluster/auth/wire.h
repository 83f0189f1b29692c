#pragma once

// Any RPC of the client port by its name, with requests in protobuf's text format.

#include <map>
#include <memory>
#include <string>

#include "tests/compat/differential/connection.h"

namespace keel::test {

using differential::Answer;
using differential::MessagePtr;

// Every method that the proto files define for clients, by "Put"; those of the health service by "Health/Check".
const std::map<std::string, differential::Method>& ClientMethods();

MessagePtr RequestOf(const std::string& method, const std::string& text);
// "ok", or code and text: "7 etcdserver: permission denied".
std::string OutcomeOf(const Answer& answer);

inline constexpr char kAllowed[] = "ok";
inline constexpr char kDenied[] = "7 etcdserver: permission denied";
inline constexpr char kNoUser[] = "3 etcdserver: user name is empty";
inline constexpr char kBadToken[] = "16 etcdserver: invalid auth token";
inline constexpr char kBadLogin[] = "3 etcdserver: authentication failed, invalid user ID or password";
inline constexpr char kBadManagement[] = "3 etcdserver: invalid auth management";

// A connection to one member.
class Wire {
 public:
  explicit Wire(const std::string& endpoint) : connection_(endpoint) {}

  // Of a stream: its first message, or its end.
  Answer Call(const std::string& token, const std::string& method, const std::string& request = "");
  std::unique_ptr<differential::Stream> Open(const std::string& token, const std::string& method,
                                             const std::string& request);
  differential::Connection& connection() { return connection_; }

 private:
  differential::Connection connection_;
};

// False: the stream has ended with fewer, or they have not come within half a minute.
bool AwaitMessages(differential::Stream& stream, size_t count);
// Of an answer to Authenticate; empty: it was refused.
std::string TokenIn(const Answer& answer);

}  // namespace keel::test
