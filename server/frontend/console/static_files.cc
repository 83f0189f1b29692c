#include "server/frontend/console/static_files.h"

#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/string_view.h"
#include "server/transport/http/http_text.h"

namespace keel::server {
namespace {

struct EmbeddedFile {
  std::string_view name;
  std::string_view digest;
  std::string_view bytes;
};

constexpr EmbeddedFile kEmbeddedFiles[] = {
#include "server/frontend/console/web_files.inc"
};

const char* ContentTypeOf(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  if (name.ends_with(".svg")) return "image/svg+xml";
  return "application/octet-stream";
}

}  // namespace

HttpResponse StaticFile(std::string_view name, const HttpRequest& request) {
  if (name.empty()) name = "index.html";
  for (const EmbeddedFile& file : kEmbeddedFiles) {
    if (file.name != name) continue;
    const std::string tag = absl::StrCat("\"", ToAbsl(file.digest), "\"");
    // Browsers revalidate every time, so that they never use old scripts with an upgraded member.
    HttpResponse response{.headers = {{"ETag", tag}, {"Cache-Control", "no-cache"}}};
    if (absl::StrContains(HeaderOf(request, "If-None-Match"), tag)) {
      response.status = 304;
    } else {
      response.headers.emplace_back("Content-Type", ContentTypeOf(name));
      response.body = file.bytes;
    }
    return response;
  }
  return NotFound();
}

}  // namespace keel::server
