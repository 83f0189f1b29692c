#include "server/layers/zookeeper/port/reads.h"

#include "absl/strings/ascii.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/model/acl.h"

namespace keel::server::zookeeper {
namespace {

class Reading {
 public:
  explicit Reading(const Reader& reader) : reader_(reader), keys_(&reader.keys) {}

  absl::StatusOr<ReadResult> Run(const Request& request) {
    if (request.type == Op::kMultiRead) {
      ReadAll(request.operations);
    } else {
      result_.error = ReadOne(request.operations[0]);
    }
    KEEL_RETURN_IF_ERROR(keys_.status());
    return std::move(result_);
  }

 private:
  bool MayGoOn() {
    result_.was_stopped = result_.was_stopped || !reader_.may_take(out_->size() + unsent_bytes_);
    return !result_.was_stopped;
  }

  void ReadAll(const std::vector<Operation>& operations) {
    for (const Operation& op : operations) {
      const size_t before = out_->size();
      AppendResultHeader(out_, op.type);
      // A watch is refused rather than dropped, since its client would wait for ever.
      if (const Error error = op.watches ? Error::kBadArguments : ReadOne(op); error != Error::kOk) {
        out_->resize(before);
        AppendErrorResult(out_, error);
      }
      if (!MayGoOn()) return;
    }
    AppendEndOfResults(out_);
  }

  Error ReadOne(const Operation& op) {
    if (op.type == Op::kGetEphemerals) {
      const std::string beginning = absl::StripAsciiWhitespace(op.path).empty() ? "" : op.path;
      AppendNames(EphemeralPrefix(reader_.session) + beginning, beginning);
      return Error::kOk;
    }
    if (op.type == Op::kExists && op.path.find('\0') != std::string::npos) return Error::kBadArguments;
    Data data;
    const std::optional<NodeFacts> facts = LoadNode(keys_, op.path, op.type == Op::kGetData ? &data : nullptr);
    if (!facts.has_value()) {
      if (op.type == Op::kExists && op.watches) result_.watch = kDataWatch;
      return Error::kNoNode;
    }
    const std::string& acl = facts->node.acl;
    const bool is_allowed = Allows(acl, reader_.client, op.type == Op::kGetAcl ? kRead | kAdmin : kRead);
    unsent_bytes_ += acl.size();
    if (!is_allowed || op.type != Op::kGetData) unsent_bytes_ += static_cast<size_t>(facts->data_bytes);
    if (!is_allowed) return Error::kNoAuth;
    if (op.type == Op::kGetAllChildrenNumber) {
      Append(out_, static_cast<int32_t>(keys_.Count(DescendantPrefix(op.path))));
      return Error::kOk;
    }
    const bool lists = op.type == Op::kGetChildren || op.type == Op::kGetChildren2;
    if (op.watches) result_.watch = lists ? kChildWatch : kDataWatch;
    if (lists) AppendNames(ChildPrefix(op.path), "");
    if (op.type == Op::kGetData) Append(out_, data);
    if (op.type == Op::kGetAcl)
      Append(out_, Allows(acl, reader_.client, kAdmin) ? UnpackAcl(acl) : WithoutHashes(UnpackAcl(acl)));
    if (op.type != Op::kGetChildren) facts->AppendStat(out_);
    return Error::kOk;
  }

  // Appends the keys below `prefix` as a vector, each with `beginning` in place of the prefix.
  void AppendNames(const std::string& prefix, const std::string& beginning) {
    const size_t count_at = out_->size();
    int32_t count = 0;
    Append(out_, count);
    keys_.ForEach(prefix, [&](std::string_view name) {
      ++count;
      Append(out_, static_cast<int32_t>(beginning.size() + name.size()));
      out_->append(beginning).append(name);
      return MayGoOn();
    });
    out_->replace(count_at, sizeof count, Encode(count));
  }

  const Reader& reader_;
  Overlay keys_;
  size_t unsent_bytes_ = 0;
  ReadResult result_;
  std::string* const out_ = &result_.body;
};

}  // namespace

absl::StatusOr<ReadResult> ExecuteRead(const Request& request, const Reader& reader) {
  return Reading(reader).Run(request);
}

}  // namespace keel::server::zookeeper
