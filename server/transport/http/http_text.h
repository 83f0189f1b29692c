#pragma once

// Helpers that read request headers and build plain-text responses.

#include <string>

#include "absl/strings/string_view.h"
#include "server/transport/net/http_message.h"

namespace keel::server {

// Returns the header's value, or an empty string if it is absent.
std::string HeaderOf(const HttpRequest& request, absl::string_view name);

HttpResponse Text(int status, std::string body);
// Formats an error exactly as Go's http.Error does, because scripts compare the text.
HttpResponse ErrorText(int status, absl::string_view body);
HttpResponse NotFound();
HttpResponse MethodNotAllowed();

}  // namespace keel::server
