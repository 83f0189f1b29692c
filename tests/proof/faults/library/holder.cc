// A keel::Mutex for the fault lab: `keel_library_holder TTL_SECONDS ENDPOINT...`. It answers each word on its standard
// input with a number, and exits at the first error.

#include <iostream>
#include <string>
#include <vector>
#include "absl/strings/numbers.h"
#include "keel/mutex.h"

int main(int argc, char** argv) {
  int ttl_seconds = 0;
  if (argc < 3 || !absl::SimpleAtoi(argv[1], &ttl_seconds)) return 2;
  const auto client = keel::Client::Create({.endpoints = std::vector<std::string>(argv + 2, argv + argc)});
  if (!client.ok()) return 2;
  const auto session = keel::Session::Open(**client, {.ttl = absl::Seconds(ttl_seconds)});
  if (!session.ok()) return 1;
  keel::Mutex mutex(**client, **session, "locks/library");
  for (std::string word; std::cin >> word;) {
    if (word == "lock" && !mutex.Lock().ok()) return 1;
    if (word == "unlock" && !mutex.Unlock().ok()) return 1;
    std::cout << (mutex.held() ? mutex.fencing_token() : 0) << "\n" << std::flush;
  }
  return 0;
}
