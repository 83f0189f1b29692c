#pragma once

// A store with users and roles, as naive as can be, and without any code of the server's. A range is allowed when each
// key of a small universe that lies in it is in some permission of some role.

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/etcdserver_kv.pb.h"
#include "tests/cluster/auth/wire.h"

namespace keel::test {

// The only keys and ends of ranges that requests may name.
const std::vector<std::string>& ModelKeys();
bool InRange(const std::string& key, const std::string& first, const std::string& end);
// As a string of protobuf's text format.
std::string Quoted(const std::string& bytes);

// A value: a request can be tried on a copy.
class Model {
 public:
  static constexpr int kNoToken = -1;
  static constexpr int kGarbageToken = -2;

  struct Expected {
    std::string outcome = kAllowed;
    std::string response = {};  // In text format, without revisions, times and tokens.
    std::vector<std::pair<std::string, std::string>> events = {};  // Key, and the event in text format.
  };

  // Tokens are numbered in the order of successful logins.
  Expected Execute(int token, const std::string& method, const google::protobuf::Message& request);
  // The outcome of a read, or a watch, of these keys.
  std::string ReadOutcome(int token, const std::string& key, const std::string& end) const;

  // Whether the role holds this interval, and another one with the same start.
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
  using Role = std::map<std::pair<std::string, std::string>, std::string>;  // "READ", "WRITE" or "READWRITE".
  struct Pair {
    std::string value;
    int64_t lease = 0;
    int created = 0;
  };

  bool May(const User& user, const std::string& access, const std::string& key, const std::string& end = "") const;
  bool MayOnLease(const User& user, const std::string& access, int64_t lease) const;
  bool Allows(const std::string& name, const std::string& method, const google::protobuf::Message& request) const;
  std::string Gate(int token, const std::string& method, const google::protobuf::Message& request) const;

  // Each returns the outcome.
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
  std::vector<std::string> tokens_;  // The user of each; empty: it has ended.
  std::map<std::string, Pair> pairs_;
  std::set<int64_t> leases_;
};

}  // namespace keel::test
