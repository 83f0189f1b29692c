#include "tools/keelctl/cluster/scrub_progress.h"

#include <chrono>
#include <future>

#include "absl/strings/str_cat.h"
#include "base/human_size.h"
#include "server/frontend/ops/checkup/metrics_page.h"
#include "tools/keelctl/http_get.h"
#include "tools/keelctl/progress_bar.h"

namespace keel::ctl {

absl::StatusOr<ScrubResponse> ScrubWithProgress(Context& context, Maintenance& maintenance, const std::string& endpoint,
                                                const CallOptions& call) {
  ProgressBar bar(context.err, absl::StrCat("scrubbing ", endpoint));
  if (!bar.shown()) return maintenance.Scrub(endpoint, call);
  const auto sample = [&]() -> absl::StatusOr<MetricsPage> {
    const absl::StatusOr<HttpPage> page = HttpGet(endpoint, "/metrics", context.flags.tls, absl::Seconds(2));
    return page.ok() ? MetricsPage::Parse(page->body) : page.status();
  };
  const absl::StatusOr<MetricsPage> before = sample();
  auto scrub = std::async(std::launch::async, [&] { return maintenance.Scrub(endpoint, call); });
  bool is_drawn = false;
  while (before.ok() && scrub.wait_for(std::chrono::milliseconds(250)) != std::future_status::ready) {
    const absl::StatusOr<MetricsPage> now = sample();
    if (!now.ok()) continue;
    const double done = now->Sum("keel_scrub_bytes_total") - before->Sum("keel_scrub_bytes_total");
    const double total = done + now->Sum("keel_scrub_remaining_bytes");
    bar.Show(done, total, absl::StrCat(HumanSize(done), " of about ", HumanSize(total)));
    is_drawn = true;
  }
  absl::StatusOr<ScrubResponse> found = scrub.get();
  if (is_drawn && found.ok() && found->damage.empty())
    bar.Show(found->bytes_read, found->bytes_read, HumanSize(found->bytes_read));
  return found;
}

}  // namespace keel::ctl
