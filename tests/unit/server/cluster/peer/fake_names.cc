#include "tests/unit/server/cluster/peer/fake_names.h"

#include <dlfcn.h>
#include <netdb.h>

#include <map>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "absl/time/time.h"

namespace keel::server {
namespace {

constexpr absl::Duration kHangsAtMost = absl::Seconds(40);

struct FakeNameTable {
  absl::Mutex mu;
  std::map<std::string, std::vector<std::string>> addresses ABSL_GUARDED_BY(mu);  // None: its lookups hang.
  int hanging ABSL_GUARDED_BY(mu) = 0;
};

FakeNameTable& Table() {
  static auto* const table = new FakeNameTable;  // Lookups may outlive the test.
  return *table;
}

// nullopt: not one of them. Empty: the lookup has hung, and failed in the end.
std::optional<std::vector<std::string>> LookUpFake(const std::string& name) {
  FakeNameTable& table = Table();
  absl::MutexLock lock(&table.mu);
  const auto found = table.addresses.find(name);
  if (found == table.addresses.end()) return std::nullopt;
  if (!found->second.empty()) return found->second;
  ++table.hanging;
  auto forgotten = [&table, &name]()
                       ABSL_EXCLUSIVE_LOCKS_REQUIRED(table.mu) { return !table.addresses.contains(name); };
  table.mu.AwaitWithTimeout(absl::Condition(&forgotten), kHangsAtMost);
  --table.hanging;
  return std::vector<std::string>();
}

}  // namespace

FakeNames::~FakeNames() {
  absl::MutexLock lock(&Table().mu);
  Table().addresses.clear();
}

void FakeNames::Set(const std::string& name, std::vector<std::string> addresses) {
  absl::MutexLock lock(&Table().mu);
  Table().addresses[name] = std::move(addresses);
}

bool FakeNames::AwaitHanging(int count) {
  FakeNameTable& table = Table();
  absl::MutexLock lock(&table.mu);
  auto enough = [&table, count]() ABSL_EXCLUSIVE_LOCKS_REQUIRED(table.mu) { return table.hanging >= count; };
  return table.mu.AwaitWithTimeout(absl::Condition(&enough), kHangsAtMost);
}

}  // namespace keel::server

// In place of the C library's.
int getaddrinfo(const char* name, const char* service, const addrinfo* hints, addrinfo** found) {
  static auto* const real = reinterpret_cast<decltype(&getaddrinfo)>(dlsym(RTLD_NEXT, "getaddrinfo"));
  std::optional<std::vector<std::string>> addresses;
  if (name != nullptr) addresses = keel::server::LookUpFake(name);
  if (!addresses.has_value()) return real(name, service, hints, found);
  if (addresses->empty()) return EAI_AGAIN;
  for (const std::string& address : *addresses) {
    const int error = real(address.c_str(), service, hints, found);
    if (error != 0) return error;
    while (*found != nullptr) found = &(*found)->ai_next;
  }
  return 0;
}
