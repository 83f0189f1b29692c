// Input: one byte that chooses the type of request, then the body of a request to the gateway.

#include <google/protobuf/message.h>

#include <memory>

#include "base/check.h"
#include "proto/etcdserver_auth.pb.h"
#include "proto/etcdserver_cluster.pb.h"
#include "proto/etcdserver_kv.pb.h"
#include "proto/etcdserver_lease.pb.h"
#include "proto/etcdserver_maintenance.pb.h"
#include "proto/etcdserver_watch.pb.h"
#include "server/frontend/etcd/gateway/json_codec.h"
#include "server/layers/discovery/services/service_records.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/mutation.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace json_target {

using Request = std::unique_ptr<google::protobuf::Message>;

constexpr uint8_t kTypes = 6;

// Returns an empty request of the chosen type. Together, the types cover every kind of field that requests have.
Request NewRequest(uint8_t type) {
  switch (type % kTypes) {
    case 0:
      return std::make_unique<etcdserverpb::TxnRequest>();
    case 1:
      return std::make_unique<etcdserverpb::WatchRequest>();
    case 2:
      return std::make_unique<etcdserverpb::LeaseGrantRequest>();
    case 3:
      return std::make_unique<etcdserverpb::MemberUpdateRequest>();
    case 4:
      return std::make_unique<etcdserverpb::AlarmRequest>();
    default:
      return std::make_unique<etcdserverpb::AuthRoleGrantPermissionRequest>();
  }
}

const server::JsonCodec& Codec() {
  static const server::JsonCodec codec;
  return codec;
}

// Converts the single JSON object in `text` to a serialized protobuf message of `type`.
std::string ReadObject(const google::protobuf::Descriptor& type, std::string_view text) {
  const auto wire = Codec().Next(type, &text);
  KEEL_CHECK(wire.ok() && wire->has_value() && text.empty()) << wire.status() << " " << text;
  return wire->value_or("");
}

std::string Normalized(const std::string& wire, google::protobuf::Message* request) {
  KEEL_CHECK(request->ParseFromString(wire));
  return request->SerializeAsString();
}

// Parses `text` as the leader parses a record of the service catalog, where clients can write anything.
void ReadAsServiceRecord(std::string_view text) {
  const std::optional<server::GuardRequest> guard = server::ParseGuardRequest(std::string(text));
  KEEL_CHECK(!guard.has_value() || (guard->share >= 0 && guard->share < 1 && guard->retain_seconds >= 1));
}

bool Run(std::string_view input) {
  const Request request = NewRequest(TakeByte(&input));
  ReadAsServiceRecord(input);
  const google::protobuf::Descriptor& type = *request->GetDescriptor();
  while (true) {
    const std::string_view before = input;
    const auto next = Codec().Next(type, &input);
    if (!next.ok()) {
      KEEL_CHECK(absl::IsInvalidArgument(next.status()) && !next.status().message().empty()) << next.status();
      return false;
    }
    const std::optional<std::string>& wire = *next;
    if (!wire.has_value()) return true;
    KEEL_CHECK(input.size() < before.size() && before.ends_with(input));
    // The object must parse the same without the text that follows it.
    KEEL_CHECK(ReadObject(type, before.substr(0, before.size() - input.size())) == *wire);
    // Accepted input is a valid message, and survives a round trip through JSON.
    const std::string normalized = Normalized(*wire, request.get());
    const absl::StatusOr<std::string> json = Codec().ToJson(type, normalized);
    KEEL_CHECK_OK(json);
    KEEL_CHECK(Normalized(ReadObject(type, *json), request.get()) == normalized) << *json;
  }
}

std::vector<std::string> Seeds() {
  std::vector<std::string> seeds = {
      WithByte(0,
               R"({"success":[{"requestTxn":{"failure":[{"request_put":{"key":"YQ","lease":1e3}}]}}],"x":[{},null]})"),
      WithByte(1, R"({"create_request":{"key":"-_8=","filters":["NOPUT",1],"prev_kv":true}} {"progress_request":{}})"),
      WithByte(3, R"({"ID":"18446744073709551615","peerURLs":["\u00e4\ud83d\ude00\n",""],"unknown":-0.5})"),
      WithByte(2, R"({"guard":{"share":0.5,"seconds":60},"keys":["a"],"retained":false})"),
  };
  Random random(1);
  for (uint8_t type = 0; type < 3 * kTypes; ++type) {
    const Request request = NewRequest(type);
    for (int n = 0; n < 20; ++n) MutateField(request.get(), &random);
    const absl::StatusOr<std::string> json = Codec().ToJson(*request->GetDescriptor(), request->SerializeAsString());
    if (json.ok()) seeds.push_back(WithByte(type, *json));
  }
  return seeds;
}

}  // namespace json_target

Target JsonTarget() { return {"json", &json_target::Seeds, &json_target::Run}; }

}  // namespace keel::fuzz
