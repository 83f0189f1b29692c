#pragma once

// ACLs are stored in a packed form, which is empty for the usual ACL that allows everything to everybody.

#include "server/layers/zookeeper/model/protocol.h"

namespace keel::server::zookeeper {

inline constexpr int32_t kRead = 1, kWrite = 2, kCreate = 4, kDelete = 8, kAdmin = 16, kAllRights = 31;

// An identity of this scheme passes every ACL.
inline constexpr std::string_view kSuperScheme = "super";
inline constexpr std::string_view kSaslScheme = "sasl";
// This limits an ACL that a client sets, and the identities of a connection.
inline constexpr size_t kAclBytesMax = 8 << 10;

// Version 0.3 takes no entry of the scheme `sasl`, and gives the login `super` no more than its own entries.
enum class AclRules { kBeforeSasl, kWithSasl };

std::string PackAcl(const Acl& acl);
Acl UnpackAcl(std::string_view packed);

// Packs the ACL that a client asks for, with its logins in place of the scheme `auth`. Returns nullopt if it is
// invalid.
std::optional<std::string> ResolveAcl(const Acl& asked, const Identities& client, AclRules rules = AclRules::kWithSasl);

// Returns whether the client has one of `rights`.
bool Allows(std::string_view packed, const Identities& client, int32_t rights, AclRules rules = AclRules::kWithSasl);

// Returns the id without the hash of a password.
std::string UserOf(const Identity& who);
// Shows each digest as "user:x".
Acl WithoutHashes(Acl acl);

}  // namespace keel::server::zookeeper
