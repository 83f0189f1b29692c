#pragma once

// Calls any client RPC by its name, with the request in protobuf's text format.

#include <map>
#include <memory>
#include <string>

#include "tests/compat/differential/connection.h"

namespace keel::test {

using differential::Answer;
using differential::MessagePtr;

// Returns every method that the proto files define for clients. The keys are names such as "Put" and "Health/Check".
const std::map<std::string, differential::Method>& ClientMethods();

MessagePtr RequestOf(const std::string& method, const std::string& text);
// Returns "ok", or the status code and message, such as "7 etcdserver: permission denied".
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

  // For a streaming method, this returns the first message or the final status.
  Answer Call(const std::string& token, const std::string& method, const std::string& request = "");
  std::unique_ptr<differential::Stream> Open(const std::string& token, const std::string& method,
                                             const std::string& request);
  differential::Connection& connection() { return connection_; }

 private:
  differential::Connection connection_;
};

// Waits for `count` messages. Returns false if the stream ends first, or after 30 seconds.
bool AwaitMessages(differential::Stream& stream, size_t count);
// Returns the token in an answer to Authenticate, or an empty string if the login was refused.
std::string TokenIn(const Answer& answer);

}  // namespace keel::test
