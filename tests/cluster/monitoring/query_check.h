#pragma once

// Compares the names in PromQL queries with what members export. promtool checks the syntax.

#include <map>
#include <set>
#include <string>
#include <vector>

namespace keel::test {

// For each series name, its labels and their values.
using ExportedSeries = std::map<std::string, std::map<std::string, std::set<std::string>>>;

// Adds a page of /metrics, with the labels `job` and `instance` that Prometheus attaches.
void AddScrape(const std::string& page, ExportedSeries* exported);

// The series, labels and label values in `query` that are not exported, and likewise the labels that `text` shows as
// "{{label}}" or "$labels.label". A matcher's value is a literal, or literals joined by "|"; that of `job` and of
// `instance` is not checked.
std::vector<std::string> UnknownNames(const std::string& query, const std::string& text,
                                      const ExportedSeries& exported);

}  // namespace keel::test
