#pragma once

// A state store that executes commands as a member does, with helpers for writing commands as text.

#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "google/protobuf/text_format.h"
#include "server/store/apply/command_executor.h"
#include "storage/state/memory_medium.h"
#include "storage/state/namespace_book.h"

namespace keel::server {

// Parses a command in protobuf's text format.
inline command::Command CommandIn(const std::string& text) {
  command::Command command;
  KEEL_CHECK(google::protobuf::TextFormat::ParseFromString(text, &command)) << text;
  return command;
}

class Replica {
 public:
  explicit Replica(storage::StateOptions options = {.dir = "state",
                                                    .medium = std::make_shared<storage::MemoryMedium>()})
      : options_(std::move(options)) {
    Open();
  }

  storage::StateStore& store() { return *store_; }

  void Restart() {
    KEEL_CHECK_OK(store_->Close());
    store_.reset();
    Open();
  }

  // Applies the commands as one batch.
  std::vector<ApplyResult> Apply(std::span<const command::Command> commands) {
    std::vector<ApplyResult> results(commands.size());
    CommandExecutor executor({}, store_.get());
    storage::ApplyBatch batch = store_->BeginBatch();
    ApplyEffects effects;
    uint64_t index = store_->applied().index;
    for (size_t i = 0; i < commands.size(); ++i) {
      const storage::AppliedPosition position{.index = ++index, .term = 1};
      batch.BeginEntry(position);
      KEEL_CHECK_OK(
          executor.Execute(commands[i], position, CommandExecutor::Response::kUnread, &batch, &results[i], &effects));
      batch.EndEntry();
    }
    KEEL_CHECK_OK(batch.Commit());
    return results;
  }
  // Applies one command, and returns its error text or "ok".
  std::string Run(const std::string& text) {
    const command::Command command = CommandIn(text);
    const absl::Status status = Apply({&command, 1})[0].status;
    return status.ok() ? "ok" : std::string(status.message());
  }

  // Returns the namespace's usage as "BYTES/KEYS".
  std::string Use(const std::string& prefix) const {
    const storage::NamespaceUse use = store_->UseOf(prefix).value_or(storage::NamespaceUse{.bytes = -1, .keys = -1});
    return std::to_string(use.bytes) + "/" + std::to_string(use.keys);
  }

  void CompactPhysically() {
    while (store_->HasToCompact()) KEEL_CHECK_OK(store_->CompactStep(1000));
  }

 private:
  void Open() {
    auto store = storage::StateStore::Open(options_);
    KEEL_CHECK_OK(store);
    store_ = *std::move(store);
  }

  const storage::StateOptions options_;
  std::unique_ptr<storage::StateStore> store_;
};

}  // namespace keel::server
