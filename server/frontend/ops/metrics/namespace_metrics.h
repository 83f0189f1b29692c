#pragma once

#include <prometheus/metric_family.h>

#include <vector>

#include "proto/keel_namespace.pb.h"

namespace keel::server {

// The series keel_namespace_*, labelled by prefix. None without namespaces.
std::vector<prometheus::MetricFamily> NamespaceMetrics(const std::vector<api::NamespaceStatus>& namespaces);

}  // namespace keel::server
