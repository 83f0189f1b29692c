#include "server/cluster/peer/snapshot_sender.h"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "base/clock.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "proto/raft.pb.h"
#include "raft/wire.h"
#include "server/cluster/membership/stored_membership.h"
#include "storage/snapshot/snapshot_stream.h"
#include "storage/state/file_check.h"

namespace keel::server {
namespace {

constexpr absl::Duration kShownPollInterval = absl::Milliseconds(1);

}  // namespace

SnapshotSender::SnapshotSender(const SnapshotSenderOptions& options, const PeerIdentity* identity,
                               storage::StateStore* store, Delivery* delivery)
    : options_(options), identity_(*identity), store_(store), delivery_(*delivery) {}

void SnapshotSender::Send(raft::MemberId follower, raft::Term term, std::shared_ptr<RpcChannel> channel) {
  absl::Status refused;
  {
    absl::MutexLock lock(&mu_);
    Transfer& transfer = transfers_[follower];
    if (stopped_) {
      refused = absl::UnavailableError("stopping");
    } else if (transfer.running) {
      refused = absl::AbortedError("a snapshot is already on its way to this member");
    } else {
      transfer.running = true;
      transfer.as_leader = term != raft::kFeederTerm;
      transfer.upload = std::make_shared<SnapshotUpload>();
      senders_.Run([this, follower, term, channel, upload = transfer.upload] {
        Run(follower, term, channel.get(), upload.get());
      });
    }
  }
  if (!refused.ok()) {
    delivery_.WithNode([&](raft::Node& node) { node.ReportSnapshotSent(follower, refused, raft::EntryId()); });
  }
}

void SnapshotSender::Run(raft::MemberId follower, raft::Term term, RpcChannel* channel, SnapshotUpload* upload) {
  raft::EntryId last;
  const absl::Time begin = Clock::Real().Now();
  if (options_.observer != nullptr) options_.observer->OnBegun(SnapshotObserver::Way::kSent, follower);
  const absl::Status status = SendState(follower, term, channel, upload, &last);
  if (options_.observer != nullptr) {
    options_.observer->OnEnded(SnapshotObserver::Way::kSent, follower, status.ok(), Clock::Real().Now() - begin);
  }
  if (status.ok()) {
    KEEL_LOG_INFO(
        "snapshot sent",
        {{"member", HexId(identity_.self())}, {"peer", HexId(follower)}, {"term", term}, {"index", last.index}});
  } else {
    KEEL_LOG_WARN("snapshot not sent", {{"member", HexId(identity_.self())},
                                        {"peer", HexId(follower)},
                                        {"term", term},
                                        {"index", last.index},
                                        {"error", status}});
  }
  // Before the report, so that the node may ask again at once.
  {
    absl::MutexLock lock(&mu_);
    transfers_[follower].running = false;
  }
  delivery_.WithNode([&](raft::Node& node) { node.ReportSnapshotSent(follower, status, last); });
}

absl::Status SnapshotSender::SendState(raft::MemberId follower, raft::Term term, RpcChannel* channel,
                                       SnapshotUpload* upload, raft::EntryId* last) {
  if (store_ == nullptr || options_.scratch_dir.empty()) {
    return absl::FailedPreconditionError("this member has no place to make a snapshot");
  }
  const std::string dir = absl::StrFormat("%s/outgoing-%x", options_.scratch_dir, follower.value());
  std::error_code ignored;
  std::filesystem::remove_all(dir, ignored);  // Of a process that died at it.

  const absl::StatusOr<raft::SnapshotMeta> meta = Checkpoint(dir);
  absl::Status status = meta.status();
  if (meta.ok()) {
    *last = meta->last;
    status = SendFiles(dir, follower, term, *meta, channel, upload);
  }
  std::filesystem::remove_all(dir, ignored);
  return status;
}

absl::StatusOr<raft::SnapshotMeta> SnapshotSender::Checkpoint(const std::string& dir) {
  absl::MutexLock lock(&checkpoint_mu_);
  while (true) {
    const storage::StoredMembership before = store_->membership();
    KEEL_ASSIGN_OR_RETURN(const storage::AppliedPosition position, store_->Checkpoint(dir));
    // What is applied is written first and shown last, and the checkpoint may have been made in between.
    KEEL_RETURN_IF_ERROR(AwaitShown(position.index));
    // The same before and after, so the checkpoint has it too.
    if (store_->membership() == before) {
      return raft::SnapshotMeta{.last = {raft::Term(position.term), raft::Index(position.index)},
                                .membership = FromStored(before)};
    }
    std::error_code ignored;
    std::filesystem::remove_all(dir, ignored);
  }
}

absl::Status SnapshotSender::AwaitShown(uint64_t index) {
  while (store_->applied().index < index) {
    absl::MutexLock lock(&mu_);
    if (AwaitFor(&mu_, absl::Condition(&stopped_), kShownPollInterval)) {
      return absl::UnavailableError("stopping");
    }
  }
  return absl::OkStatus();
}

absl::Status SnapshotSender::SendFiles(const std::string& dir, raft::MemberId follower, raft::Term term,
                                       const raft::SnapshotMeta& meta, RpcChannel* channel, SnapshotUpload* upload) {
  KEEL_ASSIGN_OR_RETURN(auto reader, storage::SnapshotReader::Open(dir, storage::CheckStateFile));
  upload->Begin(channel);

  absl::Status read;
  bool first = true;
  while (true) {
    auto data = reader->Next(options_.chunk_bytes);
    if (!data.ok()) {
      read = store_->NoteIfDamage(data.status());
      upload->Cancel();
      break;
    }
    raftpb::SnapshotChunk chunk;
    if (std::exchange(first, false)) {
      *chunk.mutable_hello() = identity_.HelloTo(follower);
      chunk.set_term(term.value());
      raft::EncodeSnapshotMeta(meta, chunk.mutable_meta());
    }
    chunk.set_last(data->empty());
    chunk.set_crc32c(Crc32c(*data));
    chunk.set_data(*std::move(data));
    if (!upload->Write(chunk) || chunk.last()) break;  // Finish() says why.
  }
  const absl::StatusOr<raftpb::SnapshotReceipt> receipt = upload->Finish();
  KEEL_RETURN_IF_ERROR(read);
  KEEL_RETURN_IF_ERROR(receipt.status());
  if (!receipt->accepted()) {
    return absl::AbortedError(absl::StrCat("member refused the snapshot: ", receipt->reason()));
  }
  return absl::OkStatus();
}

void SnapshotSender::Cancel() {
  absl::MutexLock lock(&mu_);
  for (auto& [follower, transfer] : transfers_) {
    if (transfer.running && transfer.as_leader) transfer.upload->Cancel();
  }
}

void SnapshotSender::Stop() {
  {
    absl::MutexLock lock(&mu_);
    stopped_ = true;
    for (auto& [follower, transfer] : transfers_) {
      if (transfer.running) transfer.upload->Cancel();
    }
  }
  senders_.Stop();
}

}  // namespace keel::server
