#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include "absl/status/status.h"
#include "absl/synchronization/mutex.h"
#include "proto/joining.pb.h"

namespace keel::server {

inline constexpr char kJoinFileName[] = "JOIN";

// A data directory's file JOIN, which holds a joining::Record. Thread-safe. Its user must hold the directory's lock.
class JoinFile {
 public:
  explicit JoinFile(std::string data_dir) : data_dir_(std::move(data_dir)) {}

  // A missing or damaged file counts as an empty record. Only an empty process acts on a promise, so one that forgets
  // its promise equals one that has lost its volume, which forming tolerates.
  absl::Status Read();
  joining::Record record() const;
  // Makes the result of `edit` durable. After an error the record is unchanged.
  absl::Status Update(const std::function<void(joining::Record&)>& edit);

  // Moves the member's files into a directory named former-*, and removes that if the member `is_blank`: it has
  // never had a state or a log entry. It also completes a move that a crash has interrupted.
  // REQUIRES: record().leaves(), and the member does not run.
  absl::Status SetDataAside(bool is_blank);

 private:
  const std::string data_dir_;
  mutable absl::Mutex mu_;
  joining::Record record_ ABSL_GUARDED_BY(mu_);
  bool has_warned_ ABSL_GUARDED_BY(mu_) = false;
};

// Returns how many former members' data the directory holds.
int CountFormerData(const std::string& data_dir);

// Returns the path of a member's file or folder in `dir`, which is a data directory or a folder former-*.
std::string PathOfMemberFile(const std::string& dir, std::string_view name);

}  // namespace keel::server
