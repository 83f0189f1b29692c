#pragma once

#include <grpcpp/grpcpp.h>

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/check.h"

namespace keel::testing {

// A member that has this one service, for answers that a real one gives too rarely. The service outlives it.
class FakeServer {
 public:
  explicit FakeServer(grpc::Service* service) {
    grpc::ServerBuilder builder;
    Start(builder.RegisterService(service));
  }
  explicit FakeServer(grpc::CallbackGenericService* service) {
    grpc::ServerBuilder builder;
    Start(builder.RegisterCallbackGenericService(service));
  }

  std::string address() const { return absl::StrCat("127.0.0.1:", port_); }

 private:
  void Start(grpc::ServerBuilder& builder) {
    builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port_);
    server_ = builder.BuildAndStart();
    KEEL_CHECK(server_ != nullptr);
  }

  int port_ = 0;
  std::unique_ptr<grpc::Server> server_;
};

}  // namespace keel::testing
