#pragma once

#include <vector>

#include "base/url.h"

namespace keel::server {

// Those of a port's URLs at which other machines reach this one without TLS: whoever does may read and change all.
std::vector<Url> PlainTextForOthers(const std::vector<Url>& urls);

// One line of the log that names them all; none if there are none.
void WarnOfPlainText(const std::vector<Url>& client_urls, const std::vector<Url>& peer_urls);

}  // namespace keel::server
