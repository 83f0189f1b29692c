#pragma once

// Signs requests to S3 with AWS Signature Version 4. Pure.

#include <string>

#include "absl/time/time.h"
#include "server/upkeep/archive/s3/http.h"

namespace keel::server::archive::s3 {

struct Credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token;  // Only temporary credentials have one.
};

// These return the canonical forms, which are both signed and sent.
std::string EncodePath(const std::string& path);
std::string EncodeQuery(const Fields& query);

// Adds the headers that authenticate `request`. The signature covers the body and all headers.
void Sign(const Credentials& credentials, const std::string& region, absl::Time now, Request* request);

}  // namespace keel::server::archive::s3
