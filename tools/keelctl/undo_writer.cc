#include "tools/keelctl/undo_writer.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "tools/keelctl/event_line.h"
#include "tools/keelctl/interrupt.h"
#include "tools/keelctl/outcome.h"

namespace keel::ctl {

absl::Status UndoWriter::Run(UndoPlan& plan, ProgressBar& bar) {
  // These fit the members' default limits.
  constexpr size_t kTxnWrites = 128;
  constexpr size_t kTxnBytes = 512 << 10;
  KEEL_RETURN_IF_ERROR(plan.Rewind());
  for (int64_t taken = 0; taken < plan.size();) {
    if (Interrupt::happened()) return absl::CancelledError("interrupted");
    std::vector<UndoWrite> writes;
    for (size_t bytes = 0; taken < plan.size() && writes.size() < kTxnWrites && bytes < kTxnBytes; ++taken) {
      KEEL_ASSIGN_OR_RETURN(UndoWrite write, plan.Next());
      bytes += 2 * write.key.size() + write.value.size();
      writes.push_back(std::move(write));
    }
    KEEL_RETURN_IF_ERROR(Write(writes));
    bar.Show(taken, plan.size(), absl::StrCat(taken, " of ", plan.size(), " keys"));
  }
  return absl::OkStatus();
}

absl::Status UndoWriter::Write(std::span<const UndoWrite> writes) {
  Txn txn;
  for (const UndoWrite& write : writes) {
    txn.If(ModRevisionOf(write.key) == write.seen_revision);
    txn.Then(write.deletes ? Op(Delete(write.key)) : Op(Put(write.key, write.value).WithLease(write.lease)));
  }
  const absl::StatusOr<TxnResponse> result = kv_.Commit(txn, {.repeat = Repeat::kAlways});
  if (result.ok() && result->succeeded) {
    written_ += std::ssize(writes);
    return absl::OkStatus();
  }
  const bool conflicts = result.ok() || absl::IsNotFound(result.status());
  const bool may_be_too_large = absl::IsInvalidArgument(result.status()) || absl::IsResourceExhausted(result.status());
  if (writes.size() > 1 && (conflicts || may_be_too_large)) {
    KEEL_RETURN_IF_ERROR(Write(writes.first(writes.size() / 2)));
    return Write(writes.subspan(writes.size() / 2));
  }
  const UndoWrite& write = writes.front();
  if (!conflicts) return {result.status().code(), absl::StrCat(Shown(write.key), ": ", ErrorText(result.status()))};
  // The compare also fails if an attempt whose answer was lost has made the write.
  KEEL_ASSIGN_OR_RETURN(const RangeResponse now, kv_.Get(write.key));
  if (now.kvs.empty() ? write.deletes
                      : !write.deletes && now.kvs[0].value == write.value && now.kvs[0].lease == write.lease) {
    ++written_;
  } else {
    ++conflicts_;
    log_ << "left alone " << Shown(write.key) << (result.ok() ? ": it changed" : ": its lease ended")
         << " after the preview\n";
  }
  return absl::OkStatus();
}

}  // namespace keel::ctl
