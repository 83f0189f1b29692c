#pragma once

// Reads the settings that AWS's tools share, from the environment and from a profile. docs/archive.md lists them.

#include <functional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/upkeep/archive/s3/address.h"
#include "server/upkeep/archive/s3/signature.h"

namespace keel::server::archive::s3 {

struct Endpoint {
  std::string origin;  // The scheme, host and port.
  std::string path;    // It has no final slash, and is usually empty.
};

absl::StatusOr<Endpoint> ParseServiceUrl(std::string url);

// A token that STS exchanges for the temporary credentials of a role.
struct WebIdentity {
  std::string token_file;
  std::string role;
  std::string session_name;
};

struct Settings {
  std::string region;
  Endpoint s3;
  Endpoint sts;
  bool is_path_style = false;  // The bucket goes into the path instead of the host name.
  std::string ca_file;
  int attempts = 5;
  Fields encryption;  // These headers ask the server to encrypt a new object.
  // Exactly one of these three is set.
  Credentials credentials;
  WebIdentity web_identity;
  std::string credential_process;

  // Sets the origin and the path of a request for `address`.
  void Route(const Address& address, Request* request) const;
};

// Returns the value of a variable, or an empty string.
using Variables = std::function<std::string(const char* name)>;
std::string ProcessVariable(const char* name);

// Reads files, but uses no network. Every error is kFailedPrecondition.
absl::StatusOr<Settings> LoadSettings(const Variables& variable = ProcessVariable);

// Returns the settings in one section of a config or credentials file. A nested setting is named like
// "s3.endpoint_url". A section that exists has an entry with an empty name. "profile default" also finds "default".
Fields ParseSection(std::string_view text, const std::string& section);

}  // namespace keel::server::archive::s3
