#pragma once

// Names RPCs for the application's hooks.

#include <google/protobuf/descriptor.h>

#include <string>
#include <string_view>

namespace keel::client {

// Returns "package.Service/Method" for the RPC with these messages, from the files that define them.
inline std::string FindMethodName(const google::protobuf::Descriptor* request,
                                  const google::protobuf::Descriptor* response) {
  for (const google::protobuf::FileDescriptor* file : {request->file(), response->file()}) {
    for (int s = 0; s < file->service_count(); ++s) {
      const google::protobuf::ServiceDescriptor& service = *file->service(s);
      for (int m = 0; m < service.method_count(); ++m) {
        const google::protobuf::MethodDescriptor& method = *service.method(m);
        if (method.input_type() == request && method.output_type() == response) {
          return std::string(service.full_name()).append("/").append(method.name());
        }
      }
    }
  }
  return std::string(request->full_name());
}

// Caches the result of FindMethodName().
template <typename Request, typename Response>
std::string_view MethodName() {
  static const std::string& name = *new std::string(FindMethodName(Request::descriptor(), Response::descriptor()));
  return name;
}

}  // namespace keel::client
