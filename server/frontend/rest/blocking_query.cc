#include "server/frontend/rest/blocking_query.h"

#include <utility>
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/status_macros.h"
#include "server/store/undone.h"
#include "server/transport/net/gzip.h"
#include "storage/state/auth_book.h"
#include "storage/state/namespace_errors.h"

namespace keel::server::rest {
namespace {

constexpr int kTriesForRateMax = 100;

class RunningQuery : public std::enable_shared_from_this<RunningQuery> {
 public:
  RunningQuery(Call& call, BlockingQuery query) : call_(call.shared_from_this()), query_(std::move(query)) {}

  void Start() {
    Caller& caller = call_->caller;
    caller.waits = query_.known_index > 0 || query_.is_known != nullptr;
    if (caller.waits && call_->request.caller != nullptr) {
      call_->request.caller->OnGone([weak = weak_from_this()] {
        if (const auto self = weak.lock()) self->Cancel();
      });
    }
    Admit();
  }

 private:
  void Admit() {
    const bool is_stale = query_.consistency == Consistency::kSerializable;
    const auto work = [this](const Caller& checked, Done end) {
      caller_ = &checked;
      end_ = std::move(end);
      Look(query_.consistency);
    };
    store_.Guard(
        call_->caller,
        {.needs = query_.needs,
         .call_class = is_stale ? CallClass::kLearnersToo : CallClass::kOrdinary,
         .uses_live_data = true},
        work, [this, self = shared_from_this()](const absl::Status& status) {
          // The store has held this refusal back until the next token.
          if (query_.waits_for_rate && storage::IsOverLimit(status) && !is_gone_ && ++tries_ < kTriesForRateMax)
            return Admit();
          status.ok() ? call_->Respond(*std::move(response_)) : call_->Fail(status);
        });
  }

  void Look(Consistency consistency) {
    store_.View(*caller_, consistency, std::bind_front(&RunningQuery::Evaluate, this),
                [this, self = shared_from_this()](const absl::Status& status) {
                  status.ok() && !response_.has_value() ? Wait() : std::exchange(end_, nullptr)(status);
                });
  }

  // Returns an empty string if the answer must not be shared.
  absl::StatusOr<std::string> CacheKey() const {
    const std::optional<uint64_t> rights = store_.facts().rights_revision();
    // This check comes second. A caller whose token is revoked sees nothing, which must not pass for its user's answer.
    KEEL_RETURN_IF_ERROR(store_.Authorize(*caller_, query_.needs));
    const std::string& user = caller_->who().user();
    if (query_.name.empty() || (rights.has_value() && user.empty())) return std::string();
    return absl::StrCat(query_.gzip_from_bytes, " ", rights.has_value(), " ", rights.value_or(0), " ", user.size(), " ",
                        user, query_.name);
  }

  // Sets the response, unless the query has to wait.
  absl::Status Evaluate(const storage::ReadView& view, const std::shared_ptr<ReplyShare>& share) {
    KEEL_ASSIGN_OR_RETURN(std::string key, CacheKey());
    if (query_.variant != nullptr && !key.empty()) {
      Reading reading(&store_, call_->backend.own_prefix, caller_, &view, share.get());
      key += query_.variant(reading);
      KEEL_RETURN_IF_ERROR(reading.status());
    }
    AnswerCache& cache = call_->backend.answers;
    AnswerCache::Entry entry = key.empty() ? AnswerCache::Entry() : cache.Find(key);
    seen_ = view.revision();
    bool is_news = std::exchange(entry.checked_at, seen_.value()) != seen_.value();
    if (is_news) {
      int64_t index = 1;
      for (const Needs::Keys& keys : query_.needs.keys)
        index = std::max(index, view.UnchangedSince(keys.key, keys.range_end).value());
      for (const std::string& prefix : query_.further_prefixes)
        index = std::max(index, view.UnchangedSince(prefix, PrefixEnd(prefix)).value());
      if (std::exchange(entry.index, index) != index) entry.response = nullptr;
    }
    const int64_t undone_at =
        std::cmp_greater(query_.known_index, entry.index) ? UndoneAt(store_, query_.known_index) : 0;
    const bool is_due = std::cmp_greater(entry.index, query_.known_index) || undone_at != 0 || is_time_up_;
    if (is_due && entry.response == nullptr) {
      Reading reading(&store_, call_->backend.own_prefix, caller_, &view, share.get());
      absl::StatusOr<HttpResponse> rendered = query_.render(reading);
      KEEL_RETURN_IF_ERROR(reading.status());
      if (!rendered.ok() || reading.is_cut()) return rendered.status();
      if (rendered->body.size() >= query_.gzip_from_bytes) {
        rendered->body = Gzip(rendered->body);
        rendered->headers.emplace_back("Content-Encoding", "gzip");
        rendered->headers.emplace_back("Vary", "Accept-Encoding");
      }
      entry.response = std::make_shared<HttpResponse>(*std::move(rendered));
      is_news = true;
    }
    if (is_news && !key.empty()) cache.Put(key, entry);
    if (is_due && query_.is_known != nullptr && query_.is_known(*entry.response) &&
        !(is_time_up_ && query_.repeats_known)) {
      if (is_time_up_) response_ = HttpResponse{.status = 304};
      return absl::OkStatus();
    }
    if (!is_due || !share->Grow(entry.response->body.size())) return absl::OkStatus();
    response_.emplace(*entry.response).held = share;
    query_.add_headers(std::max(entry.index, undone_at), &*response_);
    return absl::OkStatus();
  }

  void Wait() {
    using Reason = ChangeWaiters::Reason;
    ChangeWaiters::Waiter waiter{
        .seen = seen_, .deadline = deadline_, .needs_leader = query_.consistency == Consistency::kLinearizable};
    for (const Needs::Keys& keys : query_.needs.keys) waiter.ranges.emplace(keys.key, keys.range_end);
    for (const std::string& prefix : query_.further_prefixes) waiter.ranges.emplace(prefix, PrefixEnd(prefix));
    waiter.wake = [this, self = shared_from_this()](Reason reason) {
      if (reason == Reason::kCancelled)
        return std::exchange(end_,
                             nullptr)(is_gone_ ? absl::CancelledError("the client has gone") : errors::kStopped());
      is_time_up_ = store_.clock().Now() >= deadline_;
      // The absence of a change proves nothing on a member that is cut off, so the quorum is asked again.
      Look(reason == Reason::kChanged ? Consistency::kSerializable : query_.consistency);
    };
    const uint64_t id = call_->backend.waiters.Add(std::move(waiter));
    absl::MutexLock lock(&mu_);
    waiter_ = std::max(waiter_, id);  // The query may be waiting again already.
    if (is_gone_) call_->backend.waiters.Cancel(id);
  }

  void Cancel() {
    absl::MutexLock lock(&mu_);
    is_gone_ = true;
    call_->backend.waiters.Cancel(waiter_);
  }

  const std::shared_ptr<Call> call_;
  const BlockingQuery query_;
  Store& store_ = call_->backend.store;
  const absl::Time deadline_ = store_.clock().Now() + query_.wait;
  const Caller* caller_ = nullptr;  // It is valid until `end_` is called.
  Done end_;
  storage::Revision seen_;
  int tries_ = 0;
  bool is_time_up_ = false;
  std::optional<HttpResponse> response_;

  absl::Mutex mu_;
  uint64_t waiter_ ABSL_GUARDED_BY(mu_) = 0;
  std::atomic<bool> is_gone_ = false;  // It changes only under `mu_`.
};

}  // namespace

bool AcceptsGzip(const HttpRequest& request) {
  const std::string codings =
      absl::StrReplaceAll(absl::AsciiStrToLower(HeaderOf(request, "Accept-Encoding")), {{" ", ""}});
  const std::vector<std::string> listed = absl::StrSplit(codings, ',');
  return std::ranges::any_of(listed, [](const std::string& coding) {
    return coding == "gzip" ||
           (coding.starts_with("gzip;q=") && coding.find_first_of("123456789") != std::string::npos);
  });
}

void Answer(Call& call, BlockingQuery query) { std::make_shared<RunningQuery>(call, std::move(query))->Start(); }

}  // namespace keel::server::rest
