#include "tests/unit/client/faulty_proxy.h"

#include <sys/socket.h>

#include <set>
#include <string_view>

#include "base/check.h"

namespace keel::testing {
namespace {

// Whether among these HTTP/2 frames, the first of which is whole from its beginning, there is a whole one that ends a
// request or an answer.
bool EndsStream(std::string_view frames) {
  constexpr size_t kFrameHeader = 9;
  constexpr unsigned char kData = 0, kHeaders = 1, kEndStream = 1;
  while (frames.size() >= kFrameHeader) {
    const auto at = [&](size_t i) { return static_cast<unsigned char>(frames[i]); };
    const size_t size = kFrameHeader + (size_t{at(0)} << 16 | size_t{at(1)} << 8 | at(2));
    if (frames.size() < size) return false;
    if ((at(3) == kData || at(3) == kHeaders) && (at(4) & kEndStream) != 0) return true;
    frames.remove_prefix(size);
  }
  return false;
}

}  // namespace

FaultyProxy::FaultyProxy(const std::string& target)
    : relay_(tools::SocketRelay::Start(target, std::bind_front(&FaultyProxy::Forward, this)).value()) {}

FaultyProxy::~FaultyProxy() {
  absl::MutexLock lock(&mu_);
  stop_ = true;
}

void FaultyProxy::Set(Mode mode) {
  {
    absl::MutexLock lock(&mu_);
    mode_ = mode;
  }
  if (mode == Mode::kPass) BreakIf(&Link::has_lost);
}

void FaultyProxy::CutAfterNextAnswer() {
  absl::MutexLock lock(&mu_);
  cut_after_answer_ = true;
}

void FaultyProxy::Break() {
  BreakIf([](const Link&) { return true; });
}

void FaultyProxy::KeepBackNextRequest() {
  absl::MutexLock lock(&mu_);
  keep_back_ = true;
}

void FaultyProxy::DeliverLate() {
  absl::MutexLock lock(&mu_);
  KEEL_CHECK(late_ == Late::kKept) << "no request has been kept back";
  late_ = Late::kDelivering;
  Await([this] { return late_ == Late::kAnswered; });
}

void FaultyProxy::BreakIf(const std::function<bool(const Link&)>& selects) {
  std::set<size_t> broken;
  for (size_t i = 0, count = relay_->CountConnections(); i < count; ++i) {
    absl::MutexLock lock(&mu_);
    if (links_[i].is_late || !selects(links_[i])) continue;
    links_[i].is_broken = true;
    broken.insert(i);
  }
  relay_->Drop([&](size_t connection) { return broken.contains(connection); });
}

bool FaultyProxy::Forward(const Chunk& chunk) {
  if (!Admit(chunk) || chunk.Send()) return true;
  absl::MutexLock lock(&mu_);
  return links_[chunk.connection].is_late;  // Its answer must still be read.
}

bool FaultyProxy::Admit(const Chunk& chunk) {
  absl::MutexLock lock(&mu_);
  Link& link = links_[chunk.connection];
  Await([&] { return mode_ != Mode::kCut || link.is_broken || link.is_late || (chunk.is_request && keep_back_); });
  if (stop_ || link.is_broken || (link.has_lost && !link.is_late && mode_ == Mode::kPass)) return false;
  if (chunk.is_request) {
    if (link.is_late) return false;
    if (!keep_back_) return true;
    KeepBack(link, chunk);
    return false;
  }
  if (link.is_late || cut_after_answer_) link.answer += chunk.bytes;
  if (link.is_late) {
    if (late_ != Late::kDelivering || link.late.empty()) return false;
    KEEL_CHECK(!chunk.bytes.empty()) << "the server has closed the connection of the late request";
    if (EndsStream(link.answer)) {
      link.late.clear();
      late_ = Late::kAnswered;
    }
    return false;
  }
  link.has_lost = link.has_lost || mode_ == Mode::kLoseReplies;
  if (cut_after_answer_ && EndsStream(link.answer)) {
    cut_after_answer_ = false;
    mode_ = Mode::kCut;
  }
  return !link.has_lost;
}

void FaultyProxy::KeepBack(Link& link, Chunk chunk) {
  chunk.bytes = link.late += chunk.bytes;
  if (!EndsStream(link.late)) return;
  shutdown(chunk.from, SHUT_RDWR);
  link.is_late = true;
  keep_back_ = false;
  late_ = Late::kKept;
  Await([this] { return late_ == Late::kDelivering; });
  KEEL_CHECK(stop_ || chunk.Send());
  Await([&] { return link.late.empty(); });
}

void FaultyProxy::Await(const std::function<bool()>& holds) {
  const auto is_over = [&] { return stop_ || holds(); };
  mu_.Await(absl::Condition(&is_over));
}

}  // namespace keel::testing
