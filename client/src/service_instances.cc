#include "client/src/service_instances.h"

#include <algorithm>
#include <utility>

namespace keel::client {

// Both enumerations of health list their values in the same order.
records::Instance ToRecord(const ServiceInstance& instance) {
  return {.address = instance.address, .health = static_cast<records::Health>(instance.report.health), .output = instance.report.output,
          .weight = instance.weight, .load = instance.report.load, .metadata = instance.metadata};
}

ServiceInstance FromRecord(const records::Instance& record) {
  ServiceInstance instance{.address = record.address};
  instance.weight = record.weight;
  instance.metadata = record.metadata;
  instance.is_retained = record.is_retained;
  instance.report.health = static_cast<InstanceHealth>(record.health);
  instance.report.load = record.load;
  instance.report.output = record.output;
  return instance;
}

std::string InstanceToJson(const ServiceInstance& instance) { return records::EncodeEndpoint(ToRecord(instance)); }

std::optional<ServiceInstance> InstanceFromJson(std::string_view name, std::string_view json) {
  const std::optional<records::Instance> record = records::DecodeEndpoint(name, json);
  return record.has_value() ? std::optional(FromRecord(*record)) : std::nullopt;
}

std::string CatalogToJson(std::string_view service, const ServiceInstance& instance, const RegisterOptions& options,
                          const std::vector<std::string>& keys) {
  records::Instance record = ToRecord(instance);
  record.service = service;
  record.keys = keys;
  record.guard_share = options.guard_share;
  record.guard_seconds = absl::ToDoubleSeconds(options.retain_max);
  return records::EncodeCatalogRecord(record);
}

InstanceSet::InstanceSet(double vanish_part_max, absl::Duration vanish_window, absl::Duration retain_max)
    : vanish_part_max_(vanish_part_max), vanish_window_(vanish_window), retain_max_(retain_max) {}

void InstanceSet::Put(const std::string& name, ServiceInstance instance, absl::Time now) {
  vanished_.erase(name);
  listed_[name] = std::move(instance);
  Look(now);
}

void InstanceSet::Remove(const std::string& name, absl::Time now) {
  const auto it = listed_.find(name);
  if (it == listed_.end()) return;
  // A record that the server has retained has had its time.
  if (it->second.report.health != InstanceHealth::kLeaving && !it->second.is_retained) {
    vanished_[name] = {.instance = std::move(it->second), .at = now};
  } else if (protecting_since_ && expected_ > 0) {
    --expected_;  // Nobody waits for one that has taken its leave.
  }
  listed_.erase(it);
  Look(now);
}

void InstanceSet::Look(absl::Time now) {
  if (protecting_since_) {
    const auto allowed = vanish_part_max_ * static_cast<double>(expected_);
    const double missing = static_cast<double>(expected_) - static_cast<double>(listed_.size());
    if (missing > allowed && now < *protecting_since_ + retain_max_) return;
    protecting_since_.reset();  // Enough are back, or those that are not will not come.
    vanished_.clear();
    return;
  }
  std::erase_if(vanished_, [&](const auto& entry) { return entry.second.at + vanish_window_ < now; });
  const size_t all = listed_.size() + vanished_.size();
  if (static_cast<double>(vanished_.size()) <= vanish_part_max_ * static_cast<double>(all)) return;
  protecting_since_ = now;
  expected_ = all;
}

bool InstanceSet::is_protecting(absl::Time now) {
  Look(now);
  return protecting_since_.has_value() ||
         std::any_of(listed_.begin(), listed_.end(), [](const auto& entry) { return entry.second.is_retained; });
}

std::vector<ServiceInstance> InstanceSet::List(absl::Time now) {
  Look(now);
  std::vector<ServiceInstance> instances;
  for (const auto& [name, instance] : listed_) {
    if (instance.report.health != InstanceHealth::kLeaving) instances.push_back(instance);
  }
  if (protecting_since_) {
    for (const auto& [name, vanished] : vanished_) {
      instances.push_back(vanished.instance);
      instances.back().is_retained = true;
    }
    std::sort(instances.begin(), instances.end(),
              [](const ServiceInstance& a, const ServiceInstance& b) { return a.address < b.address; });
  }
  return instances;
}

std::optional<ServiceInstance> InstancePicker::Pick(const std::vector<ServiceInstance>& instances, PickPolicy policy) {
  std::vector<const ServiceInstance*> candidates;
  for (const InstanceHealth wanted : {InstanceHealth::kPassing, InstanceHealth::kFailing}) {
    if (!candidates.empty()) break;
    for (const ServiceInstance& instance : instances) {
      if (instance.report.health == wanted) candidates.push_back(&instance);
    }
  }
  if (candidates.empty()) return std::nullopt;
  const ServiceInstance* chosen = nullptr;
  // Among equals it goes round, so each policy begins one further every time.
  std::rotate(candidates.begin(), candidates.begin() + static_cast<int64_t>(turn_++ % candidates.size()),
              candidates.end());
  switch (policy) {
    case PickPolicy::kRoundRobin:
      chosen = candidates.front();
      break;
    case PickPolicy::kLeastLoaded: {
      const auto load = [this](const ServiceInstance* i) {
        const auto picks = picks_.find(i->address);
        return (i->report.load + (picks == picks_.end() ? 0 : static_cast<double>(picks->second))) / i->weight;
      };
      chosen = *std::min_element(candidates.begin(), candidates.end(),
                                 [&](const auto* a, const auto* b) { return load(a) < load(b); });
      break;
    }
    case PickPolicy::kWeighted: {
      // Everybody earns their weight; the richest is chosen and pays for all.
      double total = 0;
      for (const ServiceInstance* i : candidates) {
        total += i->weight;
        credit_[i->address] += i->weight;
      }
      chosen = *std::max_element(candidates.begin(), candidates.end(), [this](const auto* a, const auto* b) {
        return credit_[a->address] < credit_[b->address];
      });
      credit_[chosen->address] -= total;
      // Nobody is remembered who is not there any more.
      std::erase_if(credit_, [&](const auto& entry) {
        return std::none_of(candidates.begin(), candidates.end(),
                            [&](const auto* i) { return i->address == entry.first; });
      });
      break;
    }
  }
  ++picks_[chosen->address];
  // Some have gone, and would begin anew if they came back.
  if (picks_.size() > instances.size()) {
    std::erase_if(picks_, [&](const auto& entry) {
      return std::none_of(instances.begin(), instances.end(), [&](const auto& i) { return i.address == entry.first; });
    });
  }
  return *chosen;
}

}  // namespace keel::client
