#pragma once

// Calls the methods that only keelctl uses, over a client's connections and with its login and retries.

#include "absl/status/statusor.h"
#include "keel/client.h"
#include "proto/keel_history.pb.h"
#include "proto/keel_import.pb.h"
#include "proto/keel_locks.pb.h"
#include "proto/keel_migration.pb.h"
#include "proto/keel_object.pb.h"
#include "proto/keel_token.pb.h"

namespace keel::ctl {

absl::StatusOr<api::LockListResponse> CallLockList(Client& client, const api::LockListRequest& request);
absl::StatusOr<api::LockBreakResponse> CallLockBreak(Client& client, const api::LockBreakRequest& request);
absl::StatusOr<api::MigrationResponse> CallMigrationStep(Client& client, const api::MigrationStepRequest& request);
absl::StatusOr<api::MigrationResponse> CallMigrationStatus(Client& client);
absl::StatusOr<api::RevisionAtResponse> CallRevisionAt(Client& client, absl::Time time, const CallOptions& call);
absl::StatusOr<api::TokenResponse> CallTokenChange(Client& client, const api::TokenChangeRequest& request);
absl::StatusOr<api::TokenResponse> CallTokenList(Client& client);
absl::StatusOr<api::ImportResponse> CallImport(Client& client, const api::ImportRequest& request);

// These try the other endpoints if the first runs an older version.
absl::StatusOr<api::ObjectListResponse> CallObjectList(Client& client, const api::ObjectListRequest& request,
                                                       const CallOptions& call);
absl::StatusOr<api::ObjectWriteResponse> CallObjectWrite(Client& client, const api::ObjectWriteRequest& request,
                                                         const CallOptions& call);
absl::StatusOr<api::DrainResponse> CallDrain(Client& client, const api::DrainRequest& request);

}  // namespace keel::ctl
