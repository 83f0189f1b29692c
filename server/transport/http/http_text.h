#pragma once

// Headers of requests, and answers in plain text.

#include <string>

#include "absl/strings/string_view.h"
#include "server/transport/net/http_message.h"

namespace keel::server {

// Empty when absent.
std::string HeaderOf(const HttpRequest& request, absl::string_view name);

HttpResponse Text(int status, std::string body);
// As Go's http.Error writes them, which scripts compare.
HttpResponse ErrorText(int status, absl::string_view body);
HttpResponse NotFound();
HttpResponse MethodNotAllowed();

}  // namespace keel::server
