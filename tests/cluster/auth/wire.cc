#include "tests/cluster/auth/wire.h"

#include <google/protobuf/text_format.h>

#include <filesystem>
#include <set>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "proto/etcdserver_auth.pb.h"
#include "tests/support/paths.h"

namespace keel::test {
namespace {

constexpr absl::Duration kAnswerTime = absl::Seconds(30);

differential::Metadata MetadataOf(const std::string& token) {
  if (token.empty()) return {};
  return {{"token", token}};
}

void AddMethods(const google::protobuf::ServiceDescriptor& service,
                std::map<std::string, differential::Method>* methods) {
  google::protobuf::MessageFactory* const factory = google::protobuf::MessageFactory::generated_factory();
  for (int i = 0; i < service.method_count(); ++i) {
    const google::protobuf::MethodDescriptor& method = *service.method(i);
    const std::string word = (service.name() == "Health" ? "Health/" : "") + std::string(method.name());
    KEEL_CHECK(!methods->contains(word)) << word;
    (*methods)[word] = {word, absl::StrCat("/", service.full_name(), "/", method.name()),
                        factory->GetPrototype(method.input_type()), factory->GetPrototype(method.output_type()),
                        method.server_streaming() ? differential::Shape::kServerStream : differential::Shape::kUnary};
  }
}

}  // namespace

const std::map<std::string, differential::Method>& ClientMethods() {
  static const auto* const all = [] {
    auto* const methods = new std::map<std::string, differential::Method>;
    const std::set<std::string> for_peers = {"raft.proto", "peer.proto", "integrity.proto", "renewals.proto",
                                             "console.proto"};
    for (const auto& entry : std::filesystem::directory_iterator(SourcePath("proto"))) {
      const std::string name = entry.path().filename();
      if (!name.ends_with(".proto") || for_peers.contains(name)) continue;
      const auto* const file = google::protobuf::DescriptorPool::generated_pool()->FindFileByName("proto/" + name);
      KEEL_CHECK(file != nullptr) << name;
      for (int i = 0; i < file->service_count(); ++i) AddMethods(*file->service(i), methods);
    }
    return methods;
  }();
  return *all;
}

MessagePtr RequestOf(const std::string& method, const std::string& text) {
  MessagePtr request(ClientMethods().at(method).request->New());
  KEEL_CHECK(google::protobuf::TextFormat::ParseFromString(text, request.get())) << method << " " << text;
  return request;
}

std::string OutcomeOf(const Answer& answer) {
  return answer.status.ok() ? kAllowed : absl::StrCat(answer.status.error_code(), " ", answer.status.error_message());
}

Answer Wire::Call(const std::string& token, const std::string& method, const std::string& request) {
  const differential::Method& called = ClientMethods().at(method);
  if (called.shape == differential::Shape::kUnary) {
    return connection_.Start(called, RequestOf(method, request)->SerializeAsString(), kAnswerTime, MetadataOf(token))
        ->Wait();
  }
  const auto stream = Open(token, method, request);
  if (AwaitMessages(*stream, 1)) return {grpc::Status::OK, stream->messages()};
  return {stream->ended() ? stream->status() : grpc::Status(grpc::DEADLINE_EXCEEDED, "no message"), {}};
}

std::unique_ptr<differential::Stream> Wire::Open(const std::string& token, const std::string& method,
                                                 const std::string& request) {
  auto stream = connection_.Open(ClientMethods().at(method), MetadataOf(token));
  stream->Send(RequestOf(method, request)->SerializeAsString());
  return stream;
}

bool AwaitMessages(differential::Stream& stream, size_t count) {
  return stream.Await([count](const auto& messages) { return messages.size() >= count; }, kAnswerTime);
}

std::string TokenIn(const Answer& answer) {
  return answer.status.ok() ? dynamic_cast<const etcdserverpb::AuthenticateResponse&>(*answer.messages.at(0)).token()
                            : "";
}

}  // namespace keel::test
