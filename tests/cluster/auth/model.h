#pragma once

// A naive model of a store with users and roles, which shares no code with the server. It allows a range if each key of
// a small universe within that range is covered by some permission of the user.

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcdserver_kv.pb.h"
#include "tests/cluster/auth/wire.h"

namespace keel::test {

// Returns the fixed set of strings that requests may use as keys and range ends.
const std::vector<std::string>& ModelKeys();
bool InRange(const std::string& key, const std::string& first, const std::string& end);
// Quotes bytes for protobuf's text format.
std::string Quoted(const std::string& bytes);

// The model is copyable, so a request can be tried on a copy.
class Model {
 public:
  static constexpr int kNoToken = -1;
  static constexpr int kGarbageToken = -2;

  struct Expected {
    std::string outcome = kAllowed;
    std::string response = {};  // In text format, without revisions, times and tokens.
    std::vector<std::pair<std::string, std::string>> events = {};  // Key, and the event in text format.
  };

  // Applies a request and returns the expected result. `token` is the 0-based number of a successful login, kNoToken or
  // kGarbageToken.
  Expected Execute(int token, const std::string& method, const google::protobuf::Message& request);
  // Returns the outcome that a read or a watch of this range would have.
  std::string ReadOutcome(int token, const std::string& key, const std::string& end) const;

  // Returns whether the role has a permission for [key, end), and another with the same key but a different end.
  bool HoldsWithSibling(const std::string& role, const std::string& key, const std::string& end) const;

  bool enabled() const { return enabled_; }
  bool IsValid(int token) const { return token >= 0 && !tokens_[token].empty(); }
  bool IsRoot(int token) const { return IsValid(token) && users_.at(tokens_[token]).roles.contains("root"); }
  int token_count() const { return static_cast<int>(tokens_.size()); }
  std::string PasswordOf(const std::string& user) const {
    return users_.contains(user) ? users_.at(user).password : "";
  }

 private:
  struct User {
    std::string password;
    std::set<std::string> roles;
  };
  // Maps (key, range end) to "READ", "WRITE" or "READWRITE".
  using Role = std::map<std::pair<std::string, std::string>, std::string>;
  struct Pair {
    std::string value;
    int64_t lease = 0;
    int created = 0;
  };

  bool May(const User& user, const std::string& access, const std::string& key, const std::string& end = "") const;
  bool MayOnLease(const User& user, const std::string& access, int64_t lease) const;
  bool Allows(const std::string& name, const std::string& method, const google::protobuf::Message& request) const;
  std::string Gate(int token, const std::string& method, const google::protobuf::Message& request) const;

  // Each of these executes one group of methods, and returns the outcome (kAllowed or an error).
  std::string OnKeys(const std::string& method, const google::protobuf::Message& request, const Model& before,
                     Expected* out);
  std::string OnTxn(const etcdserverpb::TxnRequest& txn, const Model& before, Expected* out);
  std::string OnLeases(const std::string& method, const google::protobuf::Message& request, Expected* out);
  std::string OnUsers(const std::string& method, const google::protobuf::Message& request, Expected* out);
  std::string OnRoles(const std::string& method, const google::protobuf::Message& request, Expected* out);
  std::string OnAuth(const std::string& method, const google::protobuf::Message& request, Expected* out);

  std::string PairText(const std::string& key) const;
  void Delete(const std::string& key, Expected* out);

  bool enabled_ = false;
  int revision_ = 1;
  int requests_ = 0;
  std::map<std::string, User> users_;
  std::map<std::string, Role> roles_;
  std::vector<std::string> tokens_;  // The user of each token. Empty if the token is no longer valid.
  std::map<std::string, Pair> pairs_;
  std::set<int64_t> leases_;
};

}  // namespace keel::test
