#include "tools/keelctl/undo/undo_plan.h"

#include <cerrno>
#include <cstdio>

#include "base/status_macros.h"
#include "server/recipes/objects/undo_planner.h"

namespace keel::ctl {
namespace {

absl::Status UndoFileError() { return storage::ErrnoStatus(errno, "keep the undo's changes in $TMPDIR"); }

}  // namespace

absl::Status UndoPlan::Add(const api::ObjectChange& change) {
  const std::string encoded = change.SerializeAsString();
  const size_t length = encoded.size();
  const auto put = [&](const void* data, size_t bytes) { return std::fwrite(data, 1, bytes, file_.get()) == bytes; };
  if (!put(&length, sizeof length) || !put(encoded.data(), length)) return UndoFileError();
  ranks_.insert(server::objects::RankOf(change));
  ++size_;
  return absl::OkStatus();
}

absl::Status UndoPlan::ForEach(absl::FunctionRef<absl::Status(api::ObjectChange)> visit) {
  const auto get = [&](void* data, size_t bytes) { return std::fread(data, 1, bytes, file_.get()) == bytes; };
  for (const int rank : ranks_) {
    if (std::fflush(file_.get()) != 0 || std::fseek(file_.get(), 0, SEEK_SET) != 0) return UndoFileError();
    for (int64_t i = 0; i < size_; ++i) {
      size_t length = 0;
      if (!get(&length, sizeof length)) return UndoFileError();
      std::string encoded(length, '\0');
      api::ObjectChange change;
      if (!get(encoded.data(), length) || !change.ParseFromString(encoded)) return UndoFileError();
      if (server::objects::RankOf(change) == rank) KEEL_RETURN_IF_ERROR(visit(std::move(change)));
    }
  }
  return absl::OkStatus();
}

}  // namespace keel::ctl
