#pragma once

// The URLs at which one peer is dialled, grouped by their source.

#include <algorithm>
#include <vector>

#include "base/url.h"

namespace keel::server {

struct PeerAddresses {
  std::vector<Url> moved_to;  // The URLs that the peer announces, if they differ from the member list.
  std::vector<Url> listed;    // The URLs from the member list and from entries that are not applied yet.
  std::vector<Url> hints;     // The URLs from this process's flags. They are dropped once the peer connects.
  // The peer's URLs according to a third member. Newer URLs from the peer or the member list clear them.
  std::vector<Url> reported;
  // This member has changed to TLS. The peer may have done so too, and then neither could tell the other.
  bool tries_tls = false;

  // Records URLs that another member reported. Drops plain-text URLs if the peer is listed only with TLS.
  void Report(std::vector<Url> urls) {
    const auto is_plain = [](const Url& url) { return !url.is_tls(); };
    if (std::none_of(listed.begin(), listed.end(), is_plain)) std::erase_if(urls, is_plain);
    // Keeps the previous report if the new one is empty or only repeats the member list.
    if (!urls.empty() && urls != listed) reported = std::move(urls);
  }

  // Returns all URLs without duplicates, starting with those most likely to work.
  std::vector<Url> All() const {
    const std::vector<Url> guessed = tries_tls ? WithTls(listed) : std::vector<Url>();
    std::vector<Url> all;
    for (const std::vector<Url>* urls : {&moved_to, &listed, &reported, &hints, &guessed}) {
      for (const Url& url : *urls) {
        if (std::find(all.begin(), all.end(), url) == all.end()) all.push_back(url);
      }
    }
    return all;
  }

  static std::vector<Url> WithTls(std::vector<Url> urls) {
    for (Url& url : urls) url.scheme = url.is_unix() ? Url::Scheme::kUnixs : Url::Scheme::kHttps;
    return urls;
  }
};

}  // namespace keel::server
