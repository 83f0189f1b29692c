#pragma once

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "proto/otlp/trace.pb.h"

namespace keel::test {

// An OTLP collector made with the gRPC library, on a free port of 127.0.0.1. Thread-safe.
class FakeCollector final : private grpc::CallbackGenericService {
 public:
  struct Answer {
    grpc::StatusCode code = grpc::StatusCode::OK;
    int64_t rejected_spans = 0;
    bool never = false;  // The call stays open until its client gives up.
  };

  FakeCollector();
  ~FakeCollector() override;

  const std::string& address() const { return address_; }
  // Sets one answer for each of the next calls. Later calls are accepted.
  void AnswerWith(std::deque<Answer> answers);

  // Returns the number of Export calls so far, including refused ones.
  size_t calls() const;
  // The requests of the accepted calls.
  std::vector<otlp::ExportRequest> requests() const;
  std::vector<otlp::Span> spans() const;

 private:
  class ExportCall;
  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext* context) override;
  Answer Receive(otlp::ExportRequest request);

  mutable absl::Mutex mu_;
  std::deque<Answer> answers_ ABSL_GUARDED_BY(mu_);
  size_t calls_ ABSL_GUARDED_BY(mu_) = 0;
  std::vector<otlp::ExportRequest> requests_ ABSL_GUARDED_BY(mu_);
  std::string address_;
  std::unique_ptr<grpc::Server> server_;
};

// Returns the attribute's value as text, or an empty string if it is absent.
std::string AttributeOf(const google::protobuf::RepeatedPtrField<otlp::Attribute>& attributes, const std::string& key);

}  // namespace keel::test
