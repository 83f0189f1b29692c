#include "server/start_check.h"

#include <optional>

#include "absl/status/statusor.h"
#include "base/status_macros.h"
#include "server/bootstrap.h"
#include "server/member_auth.h"
#include "server/member_tls.h"
#include "storage/data_dir.h"
#include "storage/log/log_format.h"
#include "storage/state/state_format.h"

namespace keel::server {

absl::Status CheckStart(Config config) {
  KEEL_RETURN_IF_ERROR(config.Validate());
  KEEL_RETURN_IF_ERROR(MemberTls(&config).ReadFiles());
  KEEL_RETURN_IF_ERROR(ReadAuthOptions(config).status());
  KEEL_ASSIGN_OR_RETURN(const std::optional<storage::MemberIdentity> identity,
                        storage::DataDir::ReadIdentity(config.data_dir));
  if (!identity.has_value()) return CheckFirstStart(config);
  KEEL_RETURN_IF_ERROR(storage::CheckLogFormat(config.data_dir + "/log"));
  return storage::CheckStateFormat(config.data_dir + "/state");
}

}  // namespace keel::server
