#pragma once

// The URLs at which one peer is dialled, by where they are known from.

#include <algorithm>
#include <vector>

#include "base/url.h"

namespace keel::server {

struct PeerAddresses {
  std::vector<Url> moved_to;  // Where it says that it is, if that is not what the list of members says.
  std::vector<Url> listed;    // By the list of members, and by entries that are not applied yet.
  std::vector<Url> hints;     // Where it may be, by the flags of this process; until it has called.
  std::vector<Url> reported;  // Where another member dials the peer; until the peer or the list has news.

  // Takes another member's word. A peer that is listed with TLS only is never dialled in plain text because of it.
  void Report(std::vector<Url> urls) {
    const auto is_plain = [](const Url& url) { return !url.is_tls(); };
    if (std::none_of(listed.begin(), listed.end(), is_plain)) std::erase_if(urls, is_plain);
    // A report that only repeats the list must not displace one that knew more.
    if (!urls.empty() && urls != listed) reported = std::move(urls);
  }

  // Each once, the likeliest first.
  std::vector<Url> All() const {
    std::vector<Url> all;
    for (const std::vector<Url>* urls : {&moved_to, &listed, &reported, &hints}) {
      for (const Url& url : *urls) {
        if (std::find(all.begin(), all.end(), url) == all.end()) all.push_back(url);
      }
    }
    return all;
  }
};

}  // namespace keel::server
