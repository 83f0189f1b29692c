#include "server/frontend/etcd/trace/otlp_encoding.h"

#include <google/protobuf/arena.h>

#include <cstdint>
#include <string_view>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/string_view.h"
#include "base/utf8.h"
#include "base/version.h"
#include "proto/arena.h"
#include "proto/otlp/trace.pb.h"

namespace keel::server {
namespace {

using OtlpAttributes = google::protobuf::RepeatedPtrField<otlp::Attribute>;

// An empty text adds no attribute.
void AddTextAttribute(const char* key, std::string_view text, OtlpAttributes* attributes) {
  if (text.empty()) return;
  otlp::Attribute* const attribute = attributes->Add();
  attribute->set_key(key);
  // Escapes invalid UTF-8, because the text may come from a flag and hold any bytes.
  attribute->mutable_value()->set_string_value(IsUtf8(text) ? std::string(text) : EscapeBounded(text, text.size()));
}

void AddNumberAttribute(const char* key, int64_t number, OtlpAttributes* attributes) {
  otlp::Attribute* const attribute = attributes->Add();
  attribute->set_key(key);
  attribute->mutable_value()->set_int_value(number);
}

// Adds the client's host and port as separate attributes. If `address` has no port, all of it is used as the host.
void AddClientAttributes(std::string_view address, OtlpAttributes* attributes) {
  const size_t colon = address.rfind(':');
  uint32_t port = 0;
  if (colon != std::string_view::npos && absl::SimpleAtoi(ToAbsl(address.substr(colon + 1)), &port)) {
    address = address.substr(0, colon);
    if (address.starts_with('[') && address.ends_with(']')) address = address.substr(1, address.size() - 2);
    AddNumberAttribute("client.port", port, attributes);
  }
  AddTextAttribute("client.address", address, attributes);
}

void AddRequestAttributes(const RequestReport& report, OtlpAttributes* attributes) {
  const auto add_unless_zero = [attributes](const char* key, uint64_t number) {
    if (number != 0) AddNumberAttribute(key, static_cast<int64_t>(number), attributes);
  };
  AddTextAttribute("rpc.system", "grpc", attributes);
  AddTextAttribute("rpc.service", report.service, attributes);
  AddTextAttribute("rpc.method", report.method, attributes);
  AddNumberAttribute("rpc.grpc.status_code", static_cast<int64_t>(report.code), attributes);
  AddClientAttributes(report.client_address, attributes);
  AddTextAttribute("user.name", report.user, attributes);
  AddTextAttribute("keel.keys", report.keys, attributes);
  add_unless_zero("keel.keys_omitted", report.keys_omitted);
  AddTextAttribute("keel.lease", report.lease, attributes);
  add_unless_zero("keel.request_bytes", report.request_bytes);
  add_unless_zero("keel.response_bytes", report.response_bytes);
  add_unless_zero("keel.revision", static_cast<uint64_t>(report.revision));
  add_unless_zero("keel.log_index", report.log_index);
  add_unless_zero("keel.batch_entries", report.batch_entries);
  AddTextAttribute("keel.error", report.error, attributes);
}

// OpenTelemetry's conventions for gRPC count only these codes as errors of the server.
bool IsServerFault(absl::StatusCode code) {
  using enum absl::StatusCode;
  return code == kUnknown || code == kDeadlineExceeded || code == kUnimplemented || code == kInternal ||
         code == kUnavailable || code == kDataLoss;
}

class SpanWriter {
 public:
  SpanWriter(absl::Duration wall_offset, Random* ids, otlp::ScopeSpans* out)
      : wall_offset_(wall_offset), ids_(*ids), out_(*out) {}

  void AddRequest(const SampledRequest& request) {
    const RequestReport& report = request.report;
    otlp::Span& root = AddSpan(absl::StrCat(report.service, "/", report.method), report.interval);
    root.set_kind(otlp::Span::SERVER);
    root.set_trace_id(request.context.trace_id.empty() ? NewId() + NewId() : request.context.trace_id);
    root.set_parent_span_id(request.context.parent_span_id);
    root.set_trace_state(request.context.state);
    AddRequestAttributes(report, root.mutable_attributes());
    if (IsServerFault(report.code)) {
      root.mutable_status()->set_code(otlp::Span::Status::ERROR);
      root.mutable_status()->set_message(report.error);
    }
    for (const RequestStage& stage : report.stages) {
      const otlp::Span& span = AddChild(root, stage.name, stage.interval);
      for (const StageDetail& detail : stage.details) {
        for (const TimeInterval& interval : detail.longest) AddChild(span, detail.name, interval);
      }
    }
  }

 private:
  // Returns a random id of eight bytes, not all zero.
  std::string NewId() {
    const uint64_t id = 1 + ids_.Below(UINT64_MAX);
    return {reinterpret_cast<const char*>(&id), sizeof id};
  }

  otlp::Span& AddSpan(std::string_view name, TimeInterval interval) {
    otlp::Span& span = *out_.add_spans();
    span.set_span_id(NewId());
    span.set_name(name.data(), name.size());
    span.set_start_time_unix_nano(static_cast<uint64_t>(absl::ToUnixNanos(interval.began + wall_offset_)));
    span.set_end_time_unix_nano(static_cast<uint64_t>(absl::ToUnixNanos(interval.ended + wall_offset_)));
    return span;
  }

  otlp::Span& AddChild(const otlp::Span& parent, std::string_view name, TimeInterval interval) {
    otlp::Span& span = AddSpan(name, interval);
    span.set_kind(otlp::Span::INTERNAL);
    span.set_trace_id(parent.trace_id());
    span.set_parent_span_id(parent.span_id());
    return span;
  }

  const absl::Duration wall_offset_;
  Random& ids_;
  otlp::ScopeSpans& out_;
};

}  // namespace

std::string EncodeSpans(const TraceResource& resource, std::span<const SampledRequest> requests,
                        absl::Duration wall_offset, Random* ids) {
  google::protobuf::Arena arena;
  auto* const message = NewInArena<otlp::ExportRequest>(&arena);
  otlp::ResourceSpans* const process = message->add_resource_spans();
  OtlpAttributes* const attributes = process->mutable_resource()->mutable_attributes();
  AddTextAttribute("service.name", resource.service_name, attributes);
  AddTextAttribute("service.instance.id", resource.instance_id, attributes);
  AddTextAttribute("service.version", kVersion, attributes);
  AddTextAttribute("keel.member", resource.member_name, attributes);
  otlp::ScopeSpans* const scope = process->add_scope_spans();
  scope->mutable_scope()->set_name("keel");
  scope->mutable_scope()->set_version(kVersion);
  SpanWriter writer(wall_offset, ids, scope);
  for (const SampledRequest& request : requests) writer.AddRequest(request);
  return message->SerializeAsString();
}

}  // namespace keel::server
