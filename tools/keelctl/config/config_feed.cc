#include "tools/keelctl/config/config_feed.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "tools/keelctl/config/records_commit.h"

namespace keel::ctl {
namespace {

constexpr absl::Duration kFeedRetryPause = absl::Seconds(1);
// A cluster that was restored from a backup has gone back in time, which a watch does not report.
constexpr absl::Duration kFeedRefreshInterval = absl::Minutes(5);

}  // namespace

ConfigFeed::ConfigFeed(Client& client, std::string prefix, ConfigOptions instance)
    : client_(client), prefix_(std::move(prefix)), instance_(std::move(instance)) {}

absl::StatusOr<release::Offer> ConfigFeed::Read() {
  const Txn keys = Txn().Then(Get(prefix_, {.prefix = true}), Get(records::StagedKey(prefix_), {.prefix = true}));
  absl::StatusOr<TxnResponse> read =
      client_.kv().Commit(may_read_head_ ? Txn(keys).Then(Get(release::HeadKey(prefix_))) : keys, {.fail_fast = true});
  if (may_read_head_ && absl::IsPermissionDenied(read.status())) {
    read = client_.kv().Commit(keys);  // The head only adds the release's number.
    may_read_head_ = !read.ok();
  }
  revision_ = read.ok() ? read->header.revision : 0;
  read_again_at_ = Clock::Real().Now() + (read.ok() ? kFeedRefreshInterval : kFeedRetryPause);
  if (absl::IsPermissionDenied(read.status())) {
    return absl::PermissionDeniedError(absl::StrCat(read.status().message(), "; the user needs read on the prefixes ",
                                                    prefix_, " and ", records::StagedKey(prefix_),
                                                    ", which 'keelctl config grant' gives"));
  }
  KEEL_RETURN_IF_ERROR(read.status());
  const std::vector<OpResponse>& parts = read->responses;
  const std::string head = may_read_head_ && !parts[2].range().kvs.empty() ? parts[2].range().kvs[0].value : "";
  release::Offer offer = release::OfferFor({instance_.instance, instance_.labels}, prefix_,
                                           ToPairs(parts[0].range().kvs), ToPairs(parts[1].range().kvs), head);
  if (offer.files.empty()) return absl::NotFoundError(absl::StrCat("nothing is released below ", prefix_));
  released_id_ = offer.is_staged ? records::IdOfFiles(records::FilesBelow(prefix_, parts[0].range().kvs)) : offer.id;
  return offer;
}

bool ConfigFeed::Wait(absl::Duration timeout) {
  if (Clock::Real().Now() >= read_again_at_) {
    watchers_.clear();
    absl::MutexLock lock(&mu_);
    has_broken_ = false;
    return true;
  }
  if (watchers_.empty() && revision_ != 0) Watch();
  absl::MutexLock lock(&mu_);
  if (has_broken_) read_again_at_ = std::min(read_again_at_, Clock::Real().Now() + kFeedRetryPause);
  AwaitFor(&mu_, absl::Condition(&has_news_), timeout);
  return std::exchange(has_news_, false);
}

void ConfigFeed::Watch() {
  const auto notice = [this](const absl::StatusOr<WatchResponse>& response) {
    absl::MutexLock lock(&mu_);
    (response.ok() && !response->canceled ? has_news_ : has_broken_) = true;
  };
  for (const std::string& key : {prefix_, records::StagedKey(prefix_)})
    watchers_.push_back(client_.Watch(key, {.prefix = true, .start_revision = revision_ + 1}, notice));
}

}  // namespace keel::ctl
