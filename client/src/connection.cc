#include "client/src/connection.h"

#include <algorithm>
#include <filesystem>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"

namespace keel::client {
namespace {

grpc::ChannelArguments ArgumentsFor(const Url& url, const ClientOptions& options) {
  grpc::ChannelArguments arguments;
  // Every channel has a TCP connection of its own, also when two have the same address.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  // Retries are decided in retry_policy; a second layer below would blur what is known about an attempt.
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 50);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  // A member may come back with another address, and a session does not wait the usual half minute for it.
  arguments.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, 500);
  // Also how long gRPC waits for one attempt to connect.
  arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS,
                   static_cast<int>(absl::ToInt64Milliseconds(options.dial_timeout)));
  if (options.keepalive_time < absl::InfiniteDuration()) {
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, static_cast<int>(absl::ToInt64Milliseconds(options.keepalive_time)));
    // Newer versions of gRPC wait for the answer to a ping as long as the second setting says.
    for (const char* setting : {GRPC_ARG_KEEPALIVE_TIMEOUT_MS, "grpc.http2.ping_timeout_ms"})
      arguments.SetInt(setting, static_cast<int>(absl::ToInt64Milliseconds(options.keepalive_timeout)));
    arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  }
  // Both take CPU from every call: no request is ever compressed, and nothing here reads gRPC's channel statistics.
  arguments.SetInt(GRPC_ARG_ENABLE_PER_MESSAGE_COMPRESSION, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  arguments.SetMaxSendMessageSize(static_cast<int>(options.send_bytes_max));
  arguments.SetMaxReceiveMessageSize(-1);
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);  // Members are reached directly, whatever the environment says.
  if (url.is_tls() && options.tls && !options.tls->server_name.empty()) {
    arguments.SetSslTargetNameOverride(options.tls->server_name);
  }
  return arguments;
}

// A relative path starts at the working directory. Keel 0.2 started it at the root, which stays so if the file is
// there.
std::string AbsoluteSocketPath(const std::string& path) {
  std::error_code error;
  const std::filesystem::path from_root = "/" / std::filesystem::path(path);
  return std::filesystem::is_socket(from_root, error) ? from_root : std::filesystem::absolute(path, error);
}

// How the status of a call begins that found no connection (client_channel and pick_first of gRPC).
constexpr absl::string_view kNoConnectionTexts[] = {"failed to connect to all addresses", "DNS resolution failed",
                                                    "errors resolving", "empty address list"};

}  // namespace

bool Connection::FailedToConnect(const grpc::ClientContext& context, const grpc::Status& status) const {
  if (status.error_code() != grpc::StatusCode::UNAVAILABLE) return false;
  const std::string text = status.error_message();
  const bool is_local = std::any_of(std::begin(kNoConnectionTexts), std::end(kNoConnectionTexts),
                                    [&](absl::string_view known) { return absl::StartsWith(text, known); });
  // Newer versions of gRPC show the target with its resolver.
  return is_local && (context.peer() == target || context.peer() == "dns:///" + target);
}

std::shared_ptr<Connection> MakeConnection(const std::string& endpoint, const Url& url, const ClientOptions& options,
                                           const std::shared_ptr<grpc::ChannelCredentials>& tls,
                                           grpc::CompletionQueue* queue) {
  auto connection = std::make_shared<Connection>();
  connection->endpoint = endpoint;
  connection->tls = tls;
  // For a socket file gRPC shows "unix:/path" as the peer of an answered call; the target must not look like that.
  connection->target = url.is_unix() ? "unix://" + AbsoluteSocketPath(url.path) : url.Target();
  grpc::ChannelArguments arguments = ArgumentsFor(url, options);
  connection->channel =
      grpc::CreateCustomChannel(connection->target, url.is_tls() ? tls : grpc::InsecureChannelCredentials(), arguments);
  connection->queue = queue;
  connection->kv = etcdserverpb::KV::NewStub(connection->channel);
  connection->lease = etcdserverpb::Lease::NewStub(connection->channel);
  connection->cluster = etcdserverpb::Cluster::NewStub(connection->channel);
  connection->keel_cluster = api::Cluster::NewStub(connection->channel);
  connection->maintenance = etcdserverpb::Maintenance::NewStub(connection->channel);
  connection->auth = etcdserverpb::Auth::NewStub(connection->channel);
  connection->namespaces = api::Namespaces::NewStub(connection->channel);
  connection->made_at = Clock::Real().Now();
  return connection;
}

}  // namespace keel::client
