#pragma once

// What each instance gets, and what it reports back.

#include <string>
#include <vector>

#include "records/release/stored_config.h"

namespace keel::release {

// The files that one instance should run. Their names are not checked.
struct Offer {
  Files files = {};
  std::string id = {};
  int64_t number = 0;  // 0 if no release has exactly these files, or if the head is unknown.
  bool is_staged = false;
};
// The three parts must be of one revision.
Offer OfferFor(const records::ConfigInstance& instance, const std::string& prefix, std::vector<records::Pair> released,
               const std::vector<records::Pair>& staged, const std::string& head);
// Returns "release 7", or "files ID" if the number is 0.
std::string ReleaseName(int64_t number, const std::string& id);

struct Instance {
  bool IsSelectedBy(records::StageSelector selector) const {
    if (!report.reads_kept) selector.kept_percent = 0;
    return records::Selects(selector, {.instance = report.instance, .labels = report.labels});
  }

  records::ConfigReport report;
  int64_t create_revision = 0;
  int64_t mod_revision = 0;
};
// Leaves out malformed reports, and those of configurations below this one.
absl::StatusOr<std::vector<Instance>> ReadInstances(const Commit& commit, const std::string& prefix);

// An instance's report, compared with what it should run.
struct Standing {
  std::string instance;
  std::string labels;
  std::string runs;   // The name of a release, or "nothing".
  std::string state;  // "accepted", "pending", "refused" or "unhealthy".
  std::string detail;
};
std::vector<Standing> StandingsOf(const StoredConfig& stored, const std::vector<Instance>& instances);

}  // namespace keel::release
