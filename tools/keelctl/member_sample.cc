#include "tools/keelctl/member_sample.h"

#include <future>

#include "base/clock.h"
#include "tools/keelctl/http_get.h"

namespace keel::ctl {

std::vector<MemberSample> SampleMembers(const Context& context, const std::vector<std::string>& endpoints) {
  std::vector<std::future<MemberSample>> asked;
  for (const std::string& endpoint : endpoints) {
    asked.push_back(std::async(std::launch::async, [&context, endpoint] {
      MemberSample sample{.endpoint = endpoint};
      auto page = HttpGet(endpoint, "/metrics", context.flags.tls, context.flags.command_timeout);
      sample.taken = Clock::Real().Now();
      if (!page.ok()) {
        sample.metrics = page.status();
        return sample;
      }
      sample.metrics = MetricsPage::Parse(page->body);
      return sample;
    }));
  }
  std::vector<MemberSample> samples;
  for (auto& each : asked) samples.push_back(each.get());
  return samples;
}

}  // namespace keel::ctl
