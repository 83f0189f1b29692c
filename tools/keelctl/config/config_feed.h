#pragma once

#include <memory>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "keel/client.h"
#include "keel/config_watcher.h"
#include "records/release/instances.h"

namespace keel::ctl {

// Reads the files that one instance should run, and notices when they may have changed. Owned by one thread.
class ConfigFeed {
 public:
  ConfigFeed(Client& client, std::string prefix, ConfigOptions instance);

  // Returns kNotFound if the instance would get no file.
  absl::StatusOr<release::Offer> Read();
  // Returns true as soon as Read() should be called again, and false after `timeout`.
  bool Wait(absl::Duration timeout);
  // Identifies the files that were released to all at the last read.
  const std::string& released_id() const { return released_id_; }

 private:
  void Watch();

  Client& client_;
  const std::string prefix_;
  const ConfigOptions instance_;
  std::string released_id_;
  bool may_read_head_ = true;
  int64_t revision_ = 0;  // The revision of the last read, or 0 if it failed.
  absl::Time read_again_at_ = absl::InfinitePast();

  absl::Mutex mu_;
  bool has_news_ ABSL_GUARDED_BY(mu_) = false;
  bool has_broken_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<std::unique_ptr<Watcher>> watchers_;
};

}  // namespace keel::ctl
