#pragma once

// Every asynchronous call, for `co_await`.
//
//   auto report = [](keel::CoClient co, keel::Session& session, std::string text) -> keel::Future<absl::Status> {
//     auto lock = co_await co.Acquire(session, "locks/report", absl::Now() + absl::Seconds(30));
//     if (!lock.ok()) co_return lock.status();
//     const keel::Txn write = lock->Guard(keel::Txn().Then(keel::Put("report", text)));
//     auto done = co_await co.kv().Commit(write);
//     if (!done.ok()) co_return done.status();
//     co_return done->succeeded ? absl::OkStatus() : absl::AbortedError("the lock was lost");
//   };
//   return report(keel::CoClient(client), session, data).Wait();

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "keel/client.h"
#include "keel/future.h"
#include "keel/mutex.h"
#include "keel/range_pager.h"
#include "keel/scoped_lock.h"

namespace keel {

#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ < 13
// GCC 12.2 destroys the members of an aggregate twice if it is a temporary in a co_await expression. This parameter
// type turns that memory corruption into a compile error: it accepts only a variable, or {} for the defaults.
template <typename T>
class Named {
 public:
  Named() : value_(&Defaults()) {}
  Named(const T& value) : value_(&value) {}
  Named(const T&&) = delete;  // Put this argument into a variable first.
  operator const T&() const { return *value_; }

 private:
  static const T& Defaults() {
    static const T& defaults = *new T();
    return defaults;
  }

  const T* value_;
};
#else
// A parameter that is passed by reference. Before GCC 13, the argument must be a variable or {}, because GCC 12.2
// miscompiles temporary aggregates in a co_await expression.
template <typename T>
using Named = const T&;
#endif

// The future of a call that returns a response or an error.
template <typename Response>
using FutureOr = Future<absl::StatusOr<Response>>;

namespace client {

// Turns the asynchronous methods of `Service` into futures.
template <typename Service>
class CoService {
 public:
  CoService(Service& service, Resumer resumer) : service_(&service), resumer_(std::move(resumer)) {}

 protected:
  // Invokes its arguments with a callback appended, and returns the future of what the callback receives.
  template <typename Result, typename... Invocation>
  Future<Result> Start(Invocation&&... invocation) const {
    auto state = std::make_shared<FutureState<Result>>();
    std::invoke(std::forward<Invocation>(invocation)..., [state, resumer = resumer_](Result result) {
      state->set_value(std::move(result));
      state->Publish(resumer);
    });
    return Future<Result>(std::move(state));
  }
  template <typename Response, typename Method, typename... Arguments>
  FutureOr<Response> Call(Method method, const Arguments&... arguments) const {
    return Start<absl::StatusOr<Response>>(method, service_, arguments...);
  }

  Service* service_;
  Resumer resumer_;
};

}  // namespace client

// Has the calls of Kv, which describes their arguments and errors.
class CoKv : client::CoService<Kv> {
 public:
  using CoService::CoService;

  FutureOr<RangeResponse> Get(std::string_view key, Named<RangeOptions> options = {},
                              Named<CallOptions> call = {}) const {
    return Call<RangeResponse>(&Kv::GetAsync, key, options, call);
  }
  FutureOr<PutResponse> Put(std::string_view key, std::string_view value, Named<PutOptions> options = {},
                            Named<CallOptions> call = {}) const {
    return Call<PutResponse>(&Kv::PutAsync, key, value, options, call);
  }
  FutureOr<RangeResponse> GetStream(std::string_view key, Named<RangeOptions> options, Named<AsyncRangeSink> sink,
                                    Named<CallOptions> call = {}) const {
    return Call<RangeResponse>(&Kv::GetStreamAsync, key, options, sink, call);
  }
  FutureOr<DeleteResponse> Delete(std::string_view key, Named<DeleteOptions> options = {},
                                  Named<CallOptions> call = {}) const {
    return Call<DeleteResponse>(&Kv::DeleteAsync, key, options, call);
  }
  FutureOr<TxnResponse> Commit(Named<Txn> txn, Named<CallOptions> call = {}) const {
    return Call<TxnResponse>(&Kv::CommitAsync, txn, call);
  }
  FutureOr<CompactResponse> Compact(int64_t revision, Named<CompactOptions> options = {},
                                    Named<CallOptions> call = {}) const {
    return Call<CompactResponse>(&Kv::CompactAsync, revision, options, call);
  }
};

// Has the calls of Leases, which describes their arguments and errors.
class CoLeases : client::CoService<Leases> {
 public:
  using CoService::CoService;

  FutureOr<LeaseGrantResponse> Grant(absl::Duration ttl, Named<LeaseGrantOptions> options = {},
                                     Named<CallOptions> call = {}) const {
    return Call<LeaseGrantResponse>(&Leases::GrantAsync, ttl, options, call);
  }
  FutureOr<LeaseRevokeResponse> Revoke(LeaseId id, Named<CallOptions> call = {}) const {
    return Call<LeaseRevokeResponse>(&Leases::RevokeAsync, id, call);
  }
  FutureOr<LeaseKeepAliveResponse> KeepAliveOnce(LeaseId id, Named<CallOptions> call = {}) const {
    return Call<LeaseKeepAliveResponse>(&Leases::KeepAliveOnceAsync, id, call);
  }
  FutureOr<LeaseTimeToLiveResponse> TimeToLive(LeaseId id, Named<LeaseTimeToLiveOptions> options = {},
                                               Named<CallOptions> call = {}) const {
    return Call<LeaseTimeToLiveResponse>(&Leases::TimeToLiveAsync, id, options, call);
  }
  FutureOr<LeaseListResponse> List(Named<CallOptions> call = {}) const {
    return Call<LeaseListResponse>(&Leases::ListAsync, call);
  }
};

// Has the calls of Cluster, which describes their arguments and errors.
class CoCluster : client::CoService<Cluster> {
 public:
  using CoService::CoService;

  FutureOr<MembersResponse> List(Named<MemberListOptions> options = {}, Named<CallOptions> call = {}) const {
    return Call<MembersResponse>(&Cluster::ListAsync, options, call);
  }
  FutureOr<MembersResponse> Add(Named<std::vector<std::string>> peer_urls, Named<MemberAddOptions> options = {},
                                Named<CallOptions> call = {}) const {
    return Call<MembersResponse>(&Cluster::AddAsync, peer_urls, options, call);
  }
  FutureOr<MembersResponse> Remove(uint64_t id, Named<CallOptions> call = {}) const {
    return Call<MembersResponse>(&Cluster::RemoveAsync, id, call);
  }
  FutureOr<MembersResponse> Update(uint64_t id, Named<std::vector<std::string>> peer_urls,
                                   Named<CallOptions> call = {}) const {
    return Call<MembersResponse>(&Cluster::UpdateAsync, id, peer_urls, call);
  }
  FutureOr<MembersResponse> Promote(uint64_t id, Named<CallOptions> call = {}) const {
    return Call<MembersResponse>(&Cluster::PromoteAsync, id, call);
  }
  FutureOr<MembersResponse> Replace(uint64_t id, Named<std::vector<std::string>> peer_urls,
                                    Named<CallOptions> call = {}) const {
    return Call<MembersResponse>(&Cluster::ReplaceAsync, id, peer_urls, call);
  }
  FutureOr<ResizeResponse> Resize(uint32_t size, Named<CallOptions> call = {}) const {
    return Call<ResizeResponse>(&Cluster::ResizeAsync, size, call);
  }
};

// Has the calls of Maintenance, which describes their arguments and errors.
class CoMaintenance : client::CoService<Maintenance> {
 public:
  using CoService::CoService;

  FutureOr<StatusResponse> Status(std::string_view endpoint, Named<CallOptions> call = {}) const {
    return Call<StatusResponse>(&Maintenance::StatusAsync, endpoint, call);
  }
  FutureOr<HashKvResponse> HashKv(std::string_view endpoint, int64_t revision = 0, Named<CallOptions> call = {}) const {
    return Call<HashKvResponse>(&Maintenance::HashKvAsync, endpoint, revision, call);
  }
  FutureOr<HashResponse> Hash(std::string_view endpoint, Named<CallOptions> call = {}) const {
    return Call<HashResponse>(&Maintenance::HashAsync, endpoint, call);
  }
  FutureOr<DefragmentResponse> Defragment(std::string_view endpoint, Named<CallOptions> call = {}) const {
    return Call<DefragmentResponse>(&Maintenance::DefragmentAsync, endpoint, call);
  }
  FutureOr<AlarmResponse> Alarms(Named<CallOptions> call = {}) const {
    return Call<AlarmResponse>(&Maintenance::AlarmsAsync, call);
  }
  FutureOr<AlarmResponse> ActivateAlarm(Named<Alarm> alarm, Named<CallOptions> call = {}) const {
    return Call<AlarmResponse>(&Maintenance::ActivateAlarmAsync, alarm, call);
  }
  FutureOr<AlarmResponse> DisarmAlarm(Named<Alarm> alarm, Named<CallOptions> call = {}) const {
    return Call<AlarmResponse>(&Maintenance::DisarmAlarmAsync, alarm, call);
  }
  FutureOr<MoveLeaderResponse> MoveLeader(std::string_view endpoint, uint64_t target_member,
                                          Named<CallOptions> call = {}) const {
    return Call<MoveLeaderResponse>(&Maintenance::MoveLeaderAsync, endpoint, target_member, call);
  }
  FutureOr<DowngradeResponse> Downgrade(DowngradeAction action, std::string_view version,
                                        Named<CallOptions> call = {}) const {
    return Call<DowngradeResponse>(&Maintenance::DowngradeAsync, action, version, call);
  }
  FutureOr<UpgradeStatusResponse> UpgradeStatus(std::string_view endpoint, Named<CallOptions> call = {}) const {
    return Call<UpgradeStatusResponse>(&Maintenance::UpgradeStatusAsync, endpoint, call);
  }
  FutureOr<ScrubResponse> Scrub(std::string_view endpoint, Named<CallOptions> call = {}) const {
    return Call<ScrubResponse>(&Maintenance::ScrubAsync, endpoint, call);
  }
  Future<absl::Status> Snapshot(std::string_view endpoint, Named<std::function<void(SnapshotChunk, Taken)>> sink,
                                Named<CallOptions> call = {}) const {
    return Start<absl::Status>(&Maintenance::SnapshotAsync, service_, endpoint, sink, call);
  }
};

// Has the calls of Auth, which describes their arguments and errors.
class CoAuth : client::CoService<Auth> {
 public:
  using CoService::CoService;

  FutureOr<AuthResponse> Enable(Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::EnableAsync, call);
  }
  FutureOr<AuthResponse> Disable(Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::DisableAsync, call);
  }
  FutureOr<AuthStatusResponse> Status(Named<CallOptions> call = {}) const {
    return Call<AuthStatusResponse>(&Auth::StatusAsync, call);
  }
  FutureOr<AuthenticateResponse> Authenticate(std::string_view user, std::string_view password,
                                              Named<CallOptions> call = {}) const {
    return Call<AuthenticateResponse>(&Auth::AuthenticateAsync, user, password, call);
  }
  FutureOr<AuthResponse> AddUser(std::string_view user, std::optional<std::string_view> password,
                                 Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::AddUserAsync, user, password, call);
  }
  FutureOr<AuthResponse> DeleteUser(std::string_view user, Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::DeleteUserAsync, user, call);
  }
  FutureOr<AuthResponse> ChangePassword(std::string_view user, std::string_view password,
                                        Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::ChangePasswordAsync, user, password, call);
  }
  FutureOr<NamesResponse> GetUser(std::string_view user, Named<CallOptions> call = {}) const {
    return Call<NamesResponse>(&Auth::GetUserAsync, user, call);
  }
  FutureOr<NamesResponse> ListUsers(Named<CallOptions> call = {}) const {
    return Call<NamesResponse>(&Auth::ListUsersAsync, call);
  }
  FutureOr<AuthResponse> GrantRole(std::string_view user, std::string_view role, Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::GrantRoleAsync, user, role, call);
  }
  FutureOr<AuthResponse> RevokeRole(std::string_view user, std::string_view role, Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::RevokeRoleAsync, user, role, call);
  }
  FutureOr<AuthResponse> AddRole(std::string_view role, Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::AddRoleAsync, role, call);
  }
  FutureOr<AuthResponse> DeleteRole(std::string_view role, Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::DeleteRoleAsync, role, call);
  }
  FutureOr<RoleResponse> GetRole(std::string_view role, Named<CallOptions> call = {}) const {
    return Call<RoleResponse>(&Auth::GetRoleAsync, role, call);
  }
  FutureOr<NamesResponse> ListRoles(Named<CallOptions> call = {}) const {
    return Call<NamesResponse>(&Auth::ListRolesAsync, call);
  }
  FutureOr<AuthResponse> GrantPermission(std::string_view role, Named<Permission> permission,
                                         Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::GrantPermissionAsync, role, permission, call);
  }
  FutureOr<AuthResponse> RevokePermission(std::string_view role, Named<Permission> permission,
                                          Named<CallOptions> call = {}) const {
    return Call<AuthResponse>(&Auth::RevokePermissionAsync, role, permission, call);
  }
};

// Has the calls of Namespaces, which describes their arguments and errors.
class CoNamespaces : client::CoService<Namespaces> {
 public:
  using CoService::CoService;

  FutureOr<NamespaceResponse> Set(std::string_view prefix, Named<NamespaceSettings> settings,
                                  Named<CallOptions> call = {}) const {
    return Call<NamespaceResponse>(&Namespaces::SetAsync, prefix, settings, call);
  }
  FutureOr<ResponseHeader> Remove(std::string_view prefix, Named<CallOptions> call = {}) const {
    return Call<ResponseHeader>(&Namespaces::RemoveAsync, prefix, call);
  }
  FutureOr<NamespaceResponse> Get(std::string_view prefix, Named<CallOptions> call = {}) const {
    return Call<NamespaceResponse>(&Namespaces::GetAsync, prefix, call);
  }
  FutureOr<NamespacesResponse> List(Named<CallOptions> call = {}) const {
    return Call<NamespacesResponse>(&Namespaces::ListAsync, call);
  }
};

// A copyable view of a Client whose calls return futures. A call starts at once, so several can run before the first
// is awaited, and its keys, values and options need not outlive the statement. Thread-safe; the Client must outlive it.
class CoClient : client::CoService<Client> {
 public:
  // By default a coroutine continues on one of the client's callback threads, where it may block but must not destroy
  // the Client. A `resumer` moves it to the application's own threads. It does not suspend if the result is ready.
  explicit CoClient(Client& client, Resumer resumer = nullptr);

  CoKv kv() const { return {service_->kv(), resumer_}; }
  CoLeases leases() const { return {service_->leases(), resumer_}; }
  CoCluster cluster() const { return {service_->cluster(), resumer_}; }
  CoMaintenance maintenance() const { return {service_->maintenance(), resumer_}; }
  CoAuth auth() const { return {service_->auth(), resumer_}; }
  CoNamespaces namespaces() const { return {service_->namespaces(), resumer_}; }

  // See Client::Sync.
  Future<absl::Status> Sync(Named<CallOptions> call = {}) const {
    return Start<absl::Status>(&Client::SyncAsync, service_, call);
  }
  // See Watcher::NextAsync.
  FutureOr<WatchResponse> Next(Watcher& watcher) const {
    return Start<absl::StatusOr<WatchResponse>>(&Watcher::NextAsync, watcher);
  }
  // See RangePager::NextAsync.
  Future<bool> Next(RangePager& pager, Named<CallOptions> call = {}) const {
    return Start<bool>(&RangePager::NextAsync, pager, call);
  }
  // See Mutex::LockAsync.
  Future<absl::Status> Lock(Mutex& mutex, absl::Time deadline = absl::InfiniteFuture()) const {
    return Start<absl::Status>(&Mutex::LockAsync, mutex, deadline);
  }
  // See Mutex::UnlockAsync.
  Future<absl::Status> Unlock(Mutex& mutex) const { return Start<absl::Status>(&Mutex::UnlockAsync, mutex); }
  // See ScopedLock::AcquireAsync.
  FutureOr<ScopedLock> Acquire(Session& session, std::string_view name, absl::Time deadline = absl::InfiniteFuture(),
                               Named<LockOptions> options = {}) const {
    return Start<absl::StatusOr<ScopedLock>>(&ScopedLock::AcquireAsync, *service_, session, name, deadline, options);
  }
  // Releases the lock, so that its destructor does not block an event loop.
  Future<absl::Status> Unlock(ScopedLock& lock) const { return Start<absl::Status>(&ScopedLock::UnlockAsync, lock); }
};

}  // namespace keel
