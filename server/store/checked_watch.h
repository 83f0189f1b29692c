#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include "server/store/handlers.h"
#include "server/store/watch/watch_hub.h"

namespace keel::server {

// One caller's watch stream. Store::Execute() creates and cancels its watchers, and this class delivers their messages.
// A watcher whose caller loses the right to its keys is cancelled before it can see a later change.
class CheckedWatch {
 public:
  struct Hooks {
    std::function<void()> ready;  // Called on any thread when a response is available. It must only schedule work.
    // Converts a refusal to a cancel reason, which must not be empty.
    std::function<std::string(const absl::Status&)> reason = [](const absl::Status& why) { return why.ToString(); };
  };

  // Store::OpenWatch() calls this. The data that `caller` refers to must outlive the stream.
  CheckedWatch(const StoreParts& parts, const Caller& caller, Hooks hooks);

  // These forward to the WatchStream methods of the same names, which deliver the stream's responses.
  WatchStream::Taken NextWire(absl::FunctionRef<uint8_t*(size_t bytes)> room);
  bool Next(etcdserverpb::WatchResponse* response) { return stream_->Next(response); }
  bool AwaitNext() { return stream_->AwaitNext(); }
  void SetDirectSender(std::function<void()> send) { stream_->SetDirectSender(std::move(send)); }
  void Refuse(const std::string& reason) { stream_->Refuse(reason); }
  bool congested() const { return stream_->congested(); }

 private:
  friend void Handle(const StoreParts&, const Caller&, const etcdserverpb::WatchRequest&, CheckedWatch*, Done);

  void Create(const Caller& caller, const etcdserverpb::WatchCreateRequest& request);
  void GuardAs(const Caller& caller);

  const StoreParts& parts_;
  const std::function<std::string(const absl::Status&)> reason_;
  bool is_identified_ = false;
  const std::unique_ptr<WatchStream> stream_;
};

}  // namespace keel::server
