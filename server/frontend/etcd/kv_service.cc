#include "server/frontend/etcd/kv_service.h"

#include <memory>
#include <utility>

#include "base/status_macros.h"
#include "server/frontend/etcd/paged_stream.h"
#include "server/frontend/etcd/rpc_call.h"

namespace keel::server {
namespace {

constexpr RpcName KvRpc(const char* method) { return {"etcdserverpb.KV", method}; }

struct TxnReply {
  etcdserverpb::TxnResponse response;
  std::shared_ptr<ReplyShare> share;  // Null: it may have written something.

  int64_t revision() const { return response.header().revision(); }

  friend Payload ToPayload(const TxnReply& reply) {
    Payload payload(reply.response.SerializeAsString());
    // Without it the connection counts the bytes.
    if (reply.share != nullptr && reply.share->counted_bytes() > 0) payload.held = reply.share;
    return payload;
  }
};

// Pieces are cut in the order of the keys. A range in another order is one piece, and may take what a reply may.
PagedStream::Pieces SortedRange(const KvHandlers& handlers, const Call& call, const etcdserverpb::RangeRequest& asked) {
  struct Reading {
    Call call;
    etcdserverpb::RangeRequest request;
    WireReply reply;
  };
  auto reading = std::make_shared<Reading>(Reading{.call = call, .request = asked, .reply = {}});
  return [&handlers, reading](PagedStream::PieceDone done) {
    handlers.Range(reading->call, reading->request, &reading->reply,
                   [reading, done = std::move(done)](absl::Status status) mutable {
                     if (!status.ok()) return done(std::move(status));
                     reading->reply.WrapInPiece();
                     done(PagedStream::Piece{.message = ToPayload(reading->reply), .last = true});
                   });
  };
}

absl::StatusOr<PagedStream::Pieces> RangePieces(const KvHandlers& handlers, const Call& call,
                                                const etcdserverpb::RangeRequest& request) {
  KEEL_ASSIGN_OR_RETURN(std::shared_ptr<RangePager> pager, handlers.RangeStream(call, request));
  if (request.sort_target() != etcdserverpb::RangeRequest::KEY) return SortedRange(handlers, call, request);
  return [pager = std::move(pager)](PagedStream::PieceDone done) {
    pager->Next([done = std::move(done)](absl::StatusOr<RangePager::Piece> piece) mutable {
      if (!piece.ok()) return done(std::move(piece).status());
      done(PagedStream::Piece{.message = ToPayload(piece->reply), .last = piece->last});
    });
  };
}

}  // namespace

void KvService::AddTo(RpcMethods* methods) const {
  AddUnary(methods, base_, KvRpc("Range"), &handlers_, &KvHandlers::Range);
  AddUnary(methods, base_, KvRpc("Put"), &handlers_, &KvHandlers::Put);
  AddUnary(methods, base_, KvRpc("DeleteRange"), &handlers_, &KvHandlers::DeleteRange);
  AddUnary<etcdserverpb::TxnRequest, TxnReply>(
      methods, base_, KvRpc("Txn"),
      [this](const Call& call, const etcdserverpb::TxnRequest& request, TxnReply* reply, Done done) {
        handlers_.Txn(call, request, &reply->response, std::move(done), &reply->share);
      });
  AddPatient(methods, base_, KvRpc("Compact"), &handlers_, &KvHandlers::Compact);
  AddServerStream<etcdserverpb::RangeRequest, PagedStream>(
      methods, base_, KvRpc("RangeStream"), CallClass::kOrdinary,
      [this](PagedStream& stream, const Call& call, const etcdserverpb::RangeRequest& request) {
        stream.Serve(call, [&](const Call& asked) { return RangePieces(handlers_, asked, request); });
      });
}

}  // namespace keel::server
