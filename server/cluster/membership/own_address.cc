#include "server/cluster/membership/own_address.h"

#include <memory>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "storage/data_files.h"
#include "storage/disk.h"

namespace keel::server {
namespace {

std::string SettledPath(const std::string& data_dir) { return absl::StrCat(data_dir, "/", storage::kAdvertisedName); }

}  // namespace

bool HasMoved(const OwnAddress& address) {
  if (address.flags.empty()) return false;
  if (address.flags == address.listed && !(address.list_may_change && address.settled.has_value())) return false;
  if (address.settled.has_value()) return *address.settled != address.flags;
  // Older versions did not save the flags. Assumes a move if the flags differ from the member's original URLs, and
  // either the list still has the originals or this is the only voter.
  return !address.flags_are_first && (address.listed_are_first || address.alone);
}

std::optional<PeerUrls> ReadSettledUrls(const std::string& data_dir) {
  const auto file = storage::Disk::Real().Open(SettledPath(data_dir));
  if (!file.ok()) return std::nullopt;
  const absl::StatusOr<std::string> text = storage::ReadWhole(**file);
  if (!text.ok()) return std::nullopt;
  return PeerUrls(absl::StrSplit(*text, '\n', absl::SkipEmpty()));
}

absl::Status WriteSettledUrls(const std::string& data_dir, const PeerUrls& urls) {
  if (ReadSettledUrls(data_dir) == urls) return absl::OkStatus();
  return storage::ReplaceFile(storage::Disk::Real(), SettledPath(data_dir), absl::StrJoin(urls, "\n") + "\n");
}

void NoteMoveBegins(const std::string& data_dir, const PeerUrls& urls) {
  std::optional<PeerUrls> settled = ReadSettledUrls(data_dir);
  if (!settled.has_value() || urls.empty() || (settled->size() > urls.size() && settled->back() == urls.back())) return;
  settled->insert(settled->end(), urls.begin(), urls.end());
  WriteSettledUrls(data_dir, *settled).IgnoreError();
}

AddressMove::Step AddressMove::Next(absl::Time now, const Facts& facts) {
  if (has_moved_) return facts.published ? Step::kSettled : facts.has_leader ? Step::kPublish : Step::kWait;
  if (facts.has_leader) return Step::kSettled;
  if (!facts.can_elect) unreached_since_ = absl::InfiniteFuture();
  if (facts.can_elect && unreached_since_ == absl::InfiniteFuture()) unreached_since_ = now;
  if (!facts.can_elect || now - unreached_since_ < patience_) return Step::kWait;
  has_moved_ = true;
  return Step::kAnnounce;
}

}  // namespace keel::server
