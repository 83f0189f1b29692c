#include "server/member/member_metrics.h"

#include "proto/keel_namespace.pb.h"
#include "server/member/plain_text.h"

namespace keel::server {

void ScrapeSettings(const Config& config, Metrics::Scrape& scrape) {
  // Most gates of --feature-gates stand for something that Keel always does, or does not need.
  const auto gate = [&](const char* name, const char* stage, bool is_on) {
    scrape.Gauge("etcd_server_feature_enabled", "1 for a feature gate whose feature is on.", is_on,
                 {{"name", name}, {"stage", stage}});
  };
  gate("StopGRPCServiceOnDefrag", "ALPHA", false);
  gate("InitialCorruptCheck", "ALPHA", config.initial_corrupt_check);
  gate("CompactHashCheck", "ALPHA", config.compact_hash_check_time > absl::ZeroDuration());
  gate("TxnModeWriteWithSharedBuffer", "BETA", false);
  gate("LeaseCheckpoint", "ALPHA", true);
  gate("LeaseCheckpointPersist", "ALPHA", true);
  gate("SetMemberLocalAddr", "ALPHA", false);
  gate("FastLeaseKeepAlive", "BETA", true);
  gate("PriorityRequest", "ALPHA", false);

  const auto port = [&](const char* endpoint, const std::vector<Url>& urls) {
    scrape.Gauge("keel_plain_text_urls", "URLs at which other machines reach this member without TLS.",
                 PlainTextForOthers(urls).size(), {{"endpoint", endpoint}});
  };
  port("client", config.DataUrls());
  port("peer", config.listen_peer_urls);
}

void ScrapeIntegrity(const IntegrityChecker::Counts& counts, Metrics::Scrape& scrape) {
  scrape.Gauge("keel_state_hash_differs",
               "1 if this member's last comparison of the members' states found a difference.", counts.differs);
  scrape.Counter("keel_state_hash_checks_total", "Comparisons of states that this leader made.", counts.checks);
  scrape.Counter("keel_state_hash_comparisons_total", "Members compared with this leader.", counts.comparisons);
  scrape.Counter("keel_state_hash_mismatches_total", "Comparisons that found a difference.", counts.mismatches);
}

void ScrapeReplies(const ReplyBudget::Stats& replies, Metrics::Scrape& scrape) {
  scrape.Gauge("keel_reply_memory_bytes", "Memory of the replies to reads that are being made and sent.",
               replies.in_use_bytes);
  scrape.Gauge("keel_reply_memory_bytes_max", "The peak of keel_reply_memory_bytes.", replies.in_use_bytes_max);
  scrape.Gauge("keel_reply_waiting", "Reads that wait for reply memory.", replies.waiting);
  scrape.Counter("keel_reply_waits_total", "Reads, and parts of streamed ones, that waited for reply memory.",
                 replies.waits);
  const char* const help = "Reads refused because their replies found no memory, or are too large.";
  scrape.Counter("keel_reply_refused_total", help, replies.overloads, {{"why", "overload"}});
  scrape.Counter("keel_reply_refused_total", help, replies.too_large, {{"why", "too large"}});
}

void ScrapeNamespace(const api::NamespaceStatus& status, Metrics::Scrape& scrape) {
  const api::Namespace& definition = status.definition();
  const api::NamespaceTraffic& traffic = status.traffic();
  Metrics::Labels labels = {{"prefix", definition.prefix()}};
  scrape.Gauge("keel_namespace_bytes", "Bytes of the keys and values in a namespace.", status.bytes(), labels);
  scrape.Gauge("keel_namespace_keys", "Keys in a namespace.", status.keys(), labels);
  scrape.Gauge("keel_namespace_compact_revision", "The oldest revision at which a namespace can be read.",
               status.compact_revision(), labels);
  scrape.Counter("keel_namespace_requests_total", "Requests of a namespace admitted here.", traffic.requests(), labels);
  scrape.Counter("keel_namespace_watches_total", "New watches of a namespace admitted here.", traffic.watches(),
                 labels);
  const auto add_limit = [&](const char* name, int64_t limit, int64_t refusals) {
    labels["limit"] = name;
    if (limit != 0)
      scrape.Gauge("keel_namespace_limit", "A limit of a namespace; rates are per second and member.", limit, labels);
    scrape.Counter("keel_namespace_refused_total", "Requests and watches refused here for a limit.", refusals, labels);
  };
  add_limit("bytes", definition.max_bytes(), traffic.refused_for_bytes());
  add_limit("keys", definition.max_keys(), traffic.refused_for_keys());
  add_limit("history", 0, traffic.refused_for_history());
  add_limit("requests", definition.requests_per_second(), traffic.refused_requests());
  add_limit("watches", definition.watches_per_second(), traffic.refused_watches());
  if (traffic.refusing().empty()) return;
  labels["limit"] = traffic.refusing();
  scrape.Gauge("keel_namespace_refusing", "1 while a namespace is too full for writes; absent otherwise.", 1, labels);
}

}  // namespace keel::server
