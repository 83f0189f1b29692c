#include "server/recipes/objects/store_keyspace.h"

#include "base/errors.h"
#include "base/status_macros.h"

namespace keel::server::objects {
namespace {

constexpr size_t kHistoryStepBytes = 1 << 20;

absl::StatusOr<KeyReader::Page> ReadPage(BlockingStore store, const Span& span, int64_t revision, int64_t limit,
                                         int64_t reached) {
  pb::TxnRequest request;
  pb::RangeRequest& range = *request.add_success()->mutable_request_range();
  range.set_key(span.key);
  range.set_range_end(span.range_end);
  range.set_revision(revision);
  range.set_limit(limit);
  range.set_serializable(revision > 0 && revision <= reached);
  KEEL_ASSIGN_OR_RETURN(const pb::TxnResponse response, store.Transact(request));
  const pb::RangeResponse& found = response.responses(0).response_range();
  return KeyReader::Page{PairsOfRange(found), found.count(), response.header().revision()};
}

}  // namespace

absl::StatusOr<KeyReader::Page> StoreKeyspace::Read(const Span& span, int64_t revision, int64_t limit) {
  if (caller_.is_cancelled()) return absl::CancelledError("the caller has gone");
  KEEL_ASSIGN_OR_RETURN(Page page, ReadPage(Step(), span, revision, limit, reached_));
  reached_ = page.revision;
  return page;
}

absl::StatusOr<std::string> StoreKeyspace::ReadPart(const std::string& key, int64_t revision) {
  KEEL_ASSIGN_OR_RETURN(const Page page, ReadPage({&store_, Caller::Internal()}, {key}, revision, 1, reached_));
  return page.pairs.empty() ? "" : page.pairs.front().value;
}

absl::StatusOr<records::TxnResult> StoreKeyspace::Commit(const records::Txn& txn) {
  KEEL_ASSIGN_OR_RETURN(records::TxnResult result, Step().Commit(txn));
  reached_ = result.revision;
  return result;
}

absl::StatusOr<bool> StoreKeyspace::HasLease(int64_t id) {
  pb::LeaseTimeToLiveRequest request;
  pb::LeaseTimeToLiveResponse response;
  request.set_id(id);
  KEEL_RETURN_IF_ERROR(Step().Execute(request, &response));
  return response.ttl() >= 0;
}

absl::StatusOr<std::string> StoreKeyspace::Execute(FamilyRequest request) {
  KEEL_ASSIGN_OR_RETURN(FamilyReply reply, Step().Execute(std::move(request)));
  reached_ = reply.revision;
  return std::move(reply.bytes);
}

absl::StatusOr<Deletions> StoreKeyspace::FindDeletions(const Selection& selection, int64_t last) {
  const Needs needs = NeedsOfPrefix(Access::kRead, selection.common_prefix);
  DeletionFinder finder(selection);
  for (storage::Revision next(1); next.value() <= last;) {
    if (caller_.is_cancelled()) return absl::CancelledError("the caller has gone");
    // An empty request notices that the member is stopping.
    KEEL_RETURN_IF_ERROR(BlockingStore::Await([&](Done done) {
      store_.Guard(
          Step().caller(), {.needs = {.who = Needs::Who::kAnyUser, .kind = Needs::Kind::kRead}},
          [](const Caller&, Done end) { end(absl::OkStatus()); }, std::move(done));
    }));
    KEEL_ASSIGN_OR_RETURN(const storage::StateStore* const state, store_.Read(caller_, needs));
    for (const Span& span : selection.spans) {
      const storage::Revision compacted = state->compact_revisions().Of(span.interval());
      if (compacted > next) finder.NoteCompaction(compacted.value());
      next = std::max(next, compacted);
    }
    KEEL_ASSIGN_OR_RETURN(const auto revisions, state->History(next, storage::Revision(last), kHistoryStepBytes));
    if (revisions.empty()) break;
    for (const storage::RevisionEventsPtr& each : revisions) {
      for (const storage::Event& event : each->events)
        finder.Note(each->revision.value(), event.key, event.type == storage::Event::Type::kDelete);
    }
    next = revisions.back()->revision + 1;
  }
  return finder.Finish();
}

}  // namespace keel::server::objects
