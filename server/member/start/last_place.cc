#include "server/member/start/last_place.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <vector>
#include "absl/strings/str_cat.h"
#include "server/cluster/peer/peer_identity.h"
#include "server/member/member_ports.h"
#include "storage/data_dir.h"
#include "storage/mount_table.h"

namespace keel::server {

void NotePlace(const Config& config, joining::Record* record) {
  record->set_data_dir(storage::AbsoluteDir(config.data_dir));
  record->clear_ports();
  for (const Url& url : ListenUrlsOf(config)) {
    if (url.port != 0) record->add_ports(url.port);
  }
}

// Host names have too many spellings, so only ports and the paths of sockets are compared.
std::string FindSharedAddress(const Config& config, const joining::Record& record, const storage::StateStore* store) {
  std::vector<Url> listed;
  for (const storage::MemberRecord& member :
       store != nullptr ? store->members() : std::vector<storage::MemberRecord>()) {
    for (const auto* const texts : {&member.peer_urls, &member.client_urls})
      std::ranges::move(UsableUrls(*texts), std::back_inserter(listed));
  }
  for (const std::vector<Url>& urls :
       {ListenUrlsOf(config), config.initial_advertise_peer_urls, config.advertise_client_urls}) {
    for (const Url& url : urls) {
      const auto is_same = [&url](const Url& other) { return other.port == url.port && other.path == url.path; };
      if (url.port == 0 && !url.is_unix()) continue;
      if (std::ranges::any_of(listed, is_same) || std::ranges::count(record.ports(), url.port) > 0)
        return url.ToString();
    }
  }
  return "";
}

absl::Status CheckSharesNoFiles(const Config& config, const joining::Record& record) {
  const std::string& original = record.data_dir();
  const auto is_shared = [&](const char* part) {
    std::error_code ignored;
    return std::filesystem::equivalent(original + part, absl::StrCat(config.data_dir, "/", part), ignored);
  };
  if (original.empty() || is_shared("") || !storage::DataDir::HasIdentity(original).value_or(true))
    return absl::OkStatus();
  for (const char* const part : {"log", "state"}) {
    if (!is_shared(part)) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        "data directory ", config.data_dir, " is a copy of ", original, ", and would write into its ", part,
        "; start it with --drill, or copy with `cp -aL`. If the member has moved here, rename the former directory"));
  }
  return absl::OkStatus();
}

}  // namespace keel::server
