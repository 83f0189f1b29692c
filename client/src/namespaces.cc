#include "keel/namespaces.h"

#include <utility>

#include "client/src/convert.h"
#include "client/src/unary_call.h"

namespace keel {
namespace {

using NamespacesStub = api::Namespaces::Stub;

NamespaceStatus ToNamespaceStatus(const api::NamespaceStatus& status) {
  const api::Namespace& limits = status.definition();
  const api::NamespaceTraffic& traffic = status.traffic();
  return {.prefix = limits.prefix(),
          .owner = limits.owner(),
          .bytes = {status.bytes(), limits.max_bytes(), traffic.refused_for_bytes()},
          .keys = {status.keys(), limits.max_keys(), traffic.refused_for_keys()},
          .requests = {traffic.requests_last_second(), limits.requests_per_second(), traffic.refused_requests()},
          .watches = {traffic.watches_last_second(), limits.watches_per_second(), traffic.refused_watches()},
          .counting = status.counting(),
          .history = absl::Seconds(limits.history_seconds()),
          .compact_revision = status.compact_revision()};
}

void FillNamespace(const NamespaceSettings& settings, api::Namespace* definition) {
  if (settings.owner) definition->set_owner(*settings.owner);
  if (settings.max_bytes) definition->set_max_bytes(*settings.max_bytes);
  if (settings.max_keys) definition->set_max_keys(*settings.max_keys);
  if (settings.requests_per_second) definition->set_requests_per_second(*settings.requests_per_second);
  if (settings.watches_per_second) definition->set_watches_per_second(*settings.watches_per_second);
  if (settings.history) {
    // Rounds away from zero, so that a negative duration stays negative and the server refuses it.
    const bool is_negative = *settings.history < absl::ZeroDuration();
    const auto round = is_negative ? absl::Floor : absl::Ceil;
    definition->set_history_seconds(absl::ToInt64Seconds(round(*settings.history, absl::Seconds(1))));
  }
}

void StartNamespaceList(client::Core& core, std::string_view prefix, const CallOptions& call,
                        Callback<NamespacesResponse> done) {
  client::StartCall<&client::Connection::namespaces, &NamespacesStub::AsyncNamespaceList, NamespacesResponse>(
      core, client::kRead, call,
      [&](api::NamespaceListRequest* request) {
        request->set_prefix(std::string(prefix));
        return absl::OkStatus();
      },
      [](const api::NamespaceListResponse& r) {
        NamespacesResponse out{.header = client::FromProto(r.header()), .namespaces = {}};
        for (const api::NamespaceStatus& status : r.namespaces()) out.namespaces.push_back(ToNamespaceStatus(status));
        return out;
      },
      std::move(done));
}

}  // namespace

void Namespaces::SetAsync(std::string_view prefix, const NamespaceSettings& settings, const CallOptions& call,
                          Callback<NamespaceResponse> done) {
  client::StartCall<&client::Connection::namespaces, &NamespacesStub::AsyncNamespaceSet, NamespaceResponse>(
      core_, client::kWrite, call,
      [&](api::NamespaceSetRequest* request) {
        request->mutable_definition()->set_prefix(std::string(prefix));
        FillNamespace(settings, request->mutable_definition());
        return absl::OkStatus();
      },
      [](const api::NamespaceSetResponse& r) {
        return NamespaceResponse{.header = client::FromProto(r.header()), .status = ToNamespaceStatus(r.status())};
      },
      std::move(done));
}

void Namespaces::RemoveAsync(std::string_view prefix, const CallOptions& call, Callback<ResponseHeader> done) {
  client::StartCall<&client::Connection::namespaces, &NamespacesStub::AsyncNamespaceRemove, ResponseHeader>(
      core_, client::kWrite, call,
      [&](api::NamespaceRemoveRequest* request) {
        request->set_prefix(std::string(prefix));
        return absl::OkStatus();
      },
      [](const api::NamespaceRemoveResponse& r) { return client::FromProto(r.header()); }, std::move(done));
}

void Namespaces::GetAsync(std::string_view prefix, const CallOptions& call, Callback<NamespaceResponse> done) {
  if (prefix.empty()) return done(absl::InvalidArgumentError("a namespace's prefix must not be empty"));
  StartNamespaceList(core_, prefix, call, [done = std::move(done)](absl::StatusOr<NamespacesResponse> listed) {
    if (!listed.ok()) return done(std::move(listed).status());
    if (listed->namespaces.size() != 1) return done(absl::InternalError("the answer does not hold the namespace"));
    done(NamespaceResponse{.header = listed->header, .status = std::move(listed->namespaces[0])});
  });
}

void Namespaces::ListAsync(const CallOptions& call, Callback<NamespacesResponse> done) {
  StartNamespaceList(core_, {}, call, std::move(done));
}

absl::StatusOr<NamespaceResponse> Namespaces::Set(std::string_view prefix, const NamespaceSettings& settings,
                                                  const CallOptions& call) {
  return client::Await<NamespaceResponse>([&](auto done) { SetAsync(prefix, settings, call, std::move(done)); });
}

absl::StatusOr<ResponseHeader> Namespaces::Remove(std::string_view prefix, const CallOptions& call) {
  return client::Await<ResponseHeader>([&](auto done) { RemoveAsync(prefix, call, std::move(done)); });
}

absl::StatusOr<NamespaceResponse> Namespaces::Get(std::string_view prefix, const CallOptions& call) {
  return client::Await<NamespaceResponse>([&](auto done) { GetAsync(prefix, call, std::move(done)); });
}

absl::StatusOr<NamespacesResponse> Namespaces::List(const CallOptions& call) {
  return client::Await<NamespacesResponse>([&](auto done) { ListAsync(call, std::move(done)); });
}

}  // namespace keel
