#pragma once

#include <span>
#include <string_view>
#include "server/store/caller.h"
#include "server/store/metrics.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

struct EtcdFrontend;

// One method of etcd's protocol, or of Keel's additions to it. Its gRPC path, its JSON routes and its metrics follow
// from this row, and its access rules from the type of its request.
struct EtcdMethod {
  enum class Shape {
    kUnary,    // It ends within the server's request timeout.
    kPatient,  // It is unary, and may last as long as its caller waits.
    kWaiting,  // It is patient, and waits by design, so its duration says nothing about the member.
    kServerStream,
    kBidiStream,
  };

  RpcKind kind() const {
    if (shape == Shape::kServerStream) return RpcKind::kServerStream;
    return shape == Shape::kBidiStream ? RpcKind::kBidiStream : RpcKind::kUnary;
  }

  RpcName name;
  Shape shape;
  const char* routes;  // The paths below /v3/, separated by spaces.
  RpcMethod (*serve)(EtcdFrontend* frontend, const EtcdMethod* method);
};

std::span<const EtcdMethod> EtcdMethods();

// Returns true for a method of Shape::kWaiting.
bool WaitsByDesign(std::string_view service, std::string_view method);

}  // namespace keel::server
