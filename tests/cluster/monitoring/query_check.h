#pragma once

// Compares the names in PromQL queries with what members export. promtool checks the syntax.

#include <map>
#include <set>
#include <string>
#include <vector>

namespace keel::test {

// Maps a series name and a label name to the values of that label.
using ExportedSeries = std::map<std::string, std::map<std::string, std::set<std::string>>>;

// Adds the series of a /metrics page to `exported`, with the labels `job` and `instance` that Prometheus attaches.
void AddScrape(const std::string& page, ExportedSeries* exported);

// Returns the series, labels and label values that `query` uses but `exported` lacks. Also checks the labels that the
// template `text` uses as "{{label}}" or "$labels.label". A matcher's value must be a literal, or literals joined by
// "|". The values of `job` and `instance` are not checked.
std::vector<std::string> UnknownNames(const std::string& query, const std::string& text,
                                      const ExportedSeries& exported);

}  // namespace keel::test
