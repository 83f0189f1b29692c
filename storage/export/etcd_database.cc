#include "storage/export/etcd_database.h"

#include <optional>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "storage/export/bbolt_encoder.h"
#include "storage/export/etcd_buckets.h"
#include "storage/state/rocks_engine.h"
#include "storage/state/state_format.h"

namespace keel::storage {
namespace {

static_assert(kBboltPageBytes % kSnapshotBlockBytes == 0);

constexpr size_t kMeasureStepBytes = 4 << 20;

class TwoPassDatabase final : public EtcdDatabase {
 public:
  TwoPassDatabase(std::unique_ptr<const Engine> state, HiddenPrefixes hidden)
      : state_(std::move(state)),
        hidden_(std::move(hidden)),
        pass_(std::make_unique<Pass>(state_.get(), BboltEncoder(), hidden_)) {}

  absl::StatusOr<bool> MeasureStep() override {
    if (is_measured_) return false;
    KEEL_ASSIGN_OR_RETURN(const bool more, pass_->buckets.Step(kMeasureStepBytes));
    if (more) return true;
    layout_ = pass_->encoder.Finish();
    is_measured_ = true;
    pass_ = std::make_unique<Pass>(state_.get(), BboltEncoder(layout_, &encoded_), hidden_);
    return false;
  }

  absl::StatusOr<std::string> Next(size_t bytes_max) override {
    KEEL_CHECK(is_measured_);
    while (pass_ != nullptr && encoded_.size() - taken_ < bytes_max) {
      encoded_.erase(0, std::exchange(taken_, 0));
      KEEL_ASSIGN_OR_RETURN(const bool more, pass_->buckets.Step(bytes_max - encoded_.size()));
      if (more) continue;
      if (pass_->encoder.Finish() != layout_) {
        return absl::DataLossError("state: the checkpoint changed while it was read");
      }
      pass_.reset();
    }
    std::string piece = encoded_.substr(taken_, bytes_max);
    taken_ += piece.size();
    return piece;
  }

  uint64_t total_bytes() const override {
    KEEL_CHECK(is_measured_);
    return layout_.bytes();
  }

 private:
  struct Pass {
    Pass(const Engine* state, BboltEncoder fresh, const HiddenPrefixes& hidden)
        : encoder(std::move(fresh)), buckets(state, &encoder, hidden) {}

    BboltEncoder encoder;
    EtcdBuckets buckets;
  };

  const std::unique_ptr<const Engine> state_;
  const HiddenPrefixes hidden_;
  std::unique_ptr<Pass> pass_;  // Null when the whole file is encoded.
  bool is_measured_ = false;
  BboltLayout layout_;
  std::string encoded_;
  size_t taken_ = 0;  // The bytes of `encoded_` that have been returned.
};

}  // namespace

absl::StatusOr<std::unique_ptr<EtcdDatabase>> EtcdDatabase::Open(const std::string& dir, const HiddenPrefixes& hidden) {
  KEEL_ASSIGN_OR_RETURN(std::unique_ptr<const Engine> state, OpenRocksEngineForReading(dir));
  KEEL_ASSIGN_OR_RETURN(const std::optional<std::string> format, state->GetMeta(kFormatKey));
  KEEL_RETURN_IF_ERROR(CheckFormat(dir, format.value_or("")));
  return std::make_unique<TwoPassDatabase>(std::move(state), hidden);
}

}  // namespace keel::storage
