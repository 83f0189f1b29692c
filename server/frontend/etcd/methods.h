#pragma once

#include <span>
#include <string_view>
#include "server/store/caller.h"
#include "server/store/metrics.h"
#include "server/transport/rpc/rpc_methods.h"

namespace keel::server {

struct EtcdFrontend;

// Describes one RPC of the etcd API or of Keel's extensions. It defines the gRPC path, JSON routes and metrics. The
// request's type determines the access rules.
struct EtcdMethod {
  enum class Shape {
    kUnary,    // Unary, limited by the server's request timeout.
    kPatient,  // Unary, limited only by the caller's deadline.
    kWaiting,  // Like kPatient, but expected to block, so a long call does not mean a slow member.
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
