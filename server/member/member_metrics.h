#pragma once

// These functions report the counts of a member's parts as series.

#include "server/cluster/integrity/integrity_checker.h"
#include "server/member/config.h"
#include "server/store/metrics.h"
#include "server/store/store.h"

namespace keel::server {

void ScrapeSettings(const Config& config, Metrics::Scrape& scrape);
void ScrapeIntegrity(const IntegrityChecker::Counts& counts, Metrics::Scrape& scrape);
void ScrapeReplies(const ReplyBudget::Stats& replies, Metrics::Scrape& scrape);
void ScrapeNamespace(const api::NamespaceStatus& status, Metrics::Scrape& scrape);

}  // namespace keel::server
