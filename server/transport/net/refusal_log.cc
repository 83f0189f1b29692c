#include "server/transport/net/refusal_log.h"

#include "absl/strings/str_cat.h"
#include "base/log.h"
#include "server/transport/net/peer_address.h"

namespace keel::server {
namespace {

constexpr auto kPeriod = std::chrono::seconds(10);
constexpr int kLinesPerPeriod = 20;

}  // namespace

void RefusalLog::Write(int fd, std::string_view why) {
  const auto now = std::chrono::steady_clock::now();
  if (now - period_ > kPeriod) {
    period_ = now;
    lines_ = 0;
  }
  if (++lines_ > kLinesPerPeriod) {
    ++unlogged_;
    return;
  }
  KEEL_LOG_WARN(absl::StrCat("rejected connection on ", endpoint_, " endpoint"),
                {{"remote-addr", RemoteAddress(fd)}, {"error", why}, {"others-unlogged", std::exchange(unlogged_, 0)}});
}

}  // namespace keel::server
