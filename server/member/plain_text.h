#pragma once

#include <vector>

#include "base/url.h"

namespace keel::server {

// Returns the URLs that other machines can reach without TLS.
std::vector<Url> PlainTextForOthers(const std::vector<Url>& urls);

// Logs one warning that names all such URLs, if there are any.
void WarnOfPlainText(const std::vector<Url>& client_urls, const std::vector<Url>& peer_urls);

}  // namespace keel::server
