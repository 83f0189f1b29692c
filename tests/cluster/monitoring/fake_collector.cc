#include "tests/cluster/monitoring/fake_collector.h"

#include <grpcpp/impl/codegen/proto_utils.h>

#include <atomic>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace keel::test {

class FakeCollector::ExportCall final : public grpc::ServerGenericBidiReactor {
 public:
  explicit ExportCall(FakeCollector* collector) : collector_(*collector) { StartRead(&in_); }

 private:
  void OnReadDone(bool ok) override {
    otlp::ExportRequest request;
    if (!ok || !grpc::SerializationTraits<otlp::ExportRequest>::Deserialize(&in_, &request).ok()) {
      return Finish(grpc::Status(grpc::StatusCode::INVALID_ARGUMENT, "no export request"));
    }
    const Answer answer = collector_.Receive(std::move(request));
    if (answer.never) return FinishIfSecond();
    if (answer.code != grpc::StatusCode::OK) return Finish(grpc::Status(answer.code, "refused by the test"));
    otlp::ExportResponse response;
    response.mutable_partial_success()->set_rejected_spans(answer.rejected_spans);
    const grpc::Slice bytes(response.SerializeAsString());
    out_ = grpc::ByteBuffer(&bytes, 1);
    StartWriteAndFinish(&out_, {}, grpc::Status::OK);
  }
  void OnCancel() override { FinishIfSecond(); }
  void OnDone() override { delete this; }

  // Finishes an unanswered call once both the read and the cancellation have happened, in either order.
  void FinishIfSecond() {
    if (one_has_happened_.exchange(true)) Finish(grpc::Status::CANCELLED);
  }

  FakeCollector& collector_;
  grpc::ByteBuffer in_;
  grpc::ByteBuffer out_;
  std::atomic<bool> one_has_happened_ = false;
};

FakeCollector::FakeCollector() {
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.RegisterCallbackGenericService(this);
  server_ = builder.BuildAndStart();
  KEEL_CHECK(server_ != nullptr);
  address_ = absl::StrCat("127.0.0.1:", port);
}

FakeCollector::~FakeCollector() { server_->Shutdown(std::chrono::system_clock::now()); }

void FakeCollector::AnswerWith(std::deque<Answer> answers) {
  absl::MutexLock lock(&mu_);
  answers_ = std::move(answers);
}

size_t FakeCollector::calls() const {
  absl::MutexLock lock(&mu_);
  return calls_;
}

std::vector<otlp::ExportRequest> FakeCollector::requests() const {
  absl::MutexLock lock(&mu_);
  return requests_;
}

std::vector<otlp::Span> FakeCollector::spans() const {
  std::vector<otlp::Span> spans;
  for (const otlp::ExportRequest& request : requests()) {
    const auto& of_request = request.resource_spans(0).scope_spans(0).spans();
    spans.insert(spans.end(), of_request.begin(), of_request.end());
  }
  return spans;
}

grpc::ServerGenericBidiReactor* FakeCollector::CreateReactor(grpc::GenericCallbackServerContext* context) {
  KEEL_CHECK(context->method() == "/opentelemetry.proto.collector.trace.v1.TraceService/Export") << context->method();
  return new ExportCall(this);
}

FakeCollector::Answer FakeCollector::Receive(otlp::ExportRequest request) {
  absl::MutexLock lock(&mu_);
  ++calls_;
  Answer answer;
  if (!answers_.empty()) {
    answer = answers_.front();
    answers_.pop_front();
  }
  if (answer.code == grpc::StatusCode::OK && !answer.never) requests_.push_back(std::move(request));
  return answer;
}

std::string AttributeOf(const google::protobuf::RepeatedPtrField<otlp::Attribute>& attributes, const std::string& key) {
  for (const otlp::Attribute& attribute : attributes) {
    if (attribute.key() != key) continue;
    return attribute.value().has_int_value() ? absl::StrCat(attribute.value().int_value())
                                             : attribute.value().string_value();
  }
  return "";
}

}  // namespace keel::test
