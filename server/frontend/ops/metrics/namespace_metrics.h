#pragma once

#include <prometheus/metric_family.h>

#include <vector>

#include "proto/keel_namespace.pb.h"

namespace keel::server {

// Returns the keel_namespace_* series, labelled by prefix. Empty if there are no namespaces.
std::vector<prometheus::MetricFamily> NamespaceMetrics(const std::vector<api::NamespaceStatus>& namespaces);

}  // namespace keel::server
