#include "server/transport/http/http_text.h"

#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"

namespace keel::server {

std::string HeaderOf(const HttpRequest& request, absl::string_view name) {
  for (const auto& [key, value] : request.headers) {
    if (absl::EqualsIgnoreCase(key, name)) return value;
  }
  return "";
}

HttpResponse Text(int status, std::string body) {
  return {.status = status, .headers = {{"Content-Type", "text/plain; charset=utf-8"}}, .body = std::move(body)};
}

HttpResponse ErrorText(int status, absl::string_view body) {
  HttpResponse response = Text(status, absl::StrCat(body, "\n"));
  response.headers.emplace_back("X-Content-Type-Options", "nosniff");
  return response;
}

HttpResponse MethodNotAllowed() {
  HttpResponse response = Text(405, "Method Not Allowed");
  response.headers.emplace_back("Allow", "GET");
  return response;
}

HttpResponse NotFound() { return ErrorText(404, "404 page not found"); }

}  // namespace keel::server
