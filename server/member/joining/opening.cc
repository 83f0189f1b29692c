#include "server/member/joining/opening.h"

#include <unistd.h>
#include <optional>
#include <utility>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"
#include "server/cluster/joining/layout.h"
#include "server/cluster/versions/version_keeper.h"
#include "server/store/auth/audit_log.h"
#include "server/store/auth/password.h"
#include "storage/state/auth_book.h"

namespace keel::server {
namespace {

constexpr absl::Duration kOpeningPoll = absl::Milliseconds(20);

// Returns the next step towards authentication. The auth revision counts all changes of users and roles, so any member
// can resume the steps after a crash, and none applies once somebody has changed anything else.
std::optional<auth::Change::Operation> NextRootStep(const storage::AuthBook& book) {
  const authpb::User* const root = book.FindUser(storage::kRootName);
  if (book.revision() == 1) return auth::Change::ADD_USER;
  if (root == nullptr || book.enabled()) return std::nullopt;
  if (book.revision() == 2) return auth::Change::GRANT_ROLE;
  if (book.revision() == 3 && storage::HasRole(*root, storage::kRootName)) return auth::Change::ENABLE;
  return std::nullopt;
}

}  // namespace

absl::StatusOr<std::string> HashRootPassword(const Config& config, int bcrypt_cost) {
  if (config.root_password_file.empty()) return std::string();
  // Operators delete the file once it has done its work.
  if (JoinFile join_file(config.data_dir);
      ::access(config.root_password_file.c_str(), F_OK) != 0 && join_file.Read().ok() && join_file.record().has_root())
    return std::string();
  KEEL_ASSIGN_OR_RETURN(std::string password, ReadPasswordFile(config.root_password_file));
  WarnIfWorldReadable(config.root_password_file, "root's password");
  absl::StatusOr<std::string> hash = HashPassword(password, bcrypt_cost);
  Wipe(&password);
  if (hash.ok()) return hash;
  return absl::InvalidArgumentError(
      absl::StrCat("--root-password-file=", config.root_password_file, ": ", hash.status().message()));
}

Opening::Opening(std::string root_hash, JoinFile* file, const Member* member, Store* store, std::function<void()> open,
                 std::function<void(const std::string&)> on_obstacle)
    : root_hash_(std::move(root_hash)),
      file_(*file),
      member_(*member),
      store_(*store),
      open_(std::move(open)),
      on_obstacle_(std::move(on_obstacle)) {
  const joining::Record record = file_.record();
  record.is_new() || (!root_hash_.empty() && !record.has_root()) ? job_.Start() : open_();
}

absl::Duration Opening::Step() {
  std::string obstacle = member_.HasCaughtUp() ? AdvanceRoot() : "it has yet to catch up with a leader";
  if (obstacle.empty() && file_.record().is_new() && LayoutOf(*member_.state).size() == 0) {
    obstacle =
        absl::StrCat("the cluster is forming, and needs --cluster-size voters that all have that setting; it has ",
                     member_.state->membership().voters.size());
  }
  if (!obstacle.empty()) {
    log_.Say(obstacle);
    on_obstacle_(obstacle);
    return kOpeningPoll;
  }
  if (!root_hash_.empty() && !member_.state->auth()->enabled()) {
    KEEL_LOG_WARN(
        "--root-password-file has no effect, because the cluster has had users before; authentication is off until "
        "`keelctl auth enable`");
  }
  // If this write fails, the next start only checks again.
  file_
      .Update([this](joining::Record& record) {
        record.clear_is_new();
        record.set_has_root(!root_hash_.empty());
      })
      .IgnoreError();
  open_();
  return Job::kUntilWoken;
}

// Returns what is still missing, or an empty string.
std::string Opening::AdvanceRoot() {
  const std::optional<auth::Change::Operation> step = NextRootStep(*member_.state->auth());
  if (root_hash_.empty() || !step.has_value()) return "";
  if (const absl::Status allowed = member_.versions->Require(kUsersAndRoles); !allowed.ok())
    return std::string(allowed.message());
  if (proposal_.expired()) {
    command::Command command;
    command.mutable_auth()->set_operation(*step);
    command.mutable_auth()->set_user(storage::kRootName);
    command.mutable_auth()->set_role(storage::kRootName);
    if (*step == auth::Change::ADD_USER) command.mutable_auth()->set_password_hash(root_hash_);
    const auto enables = std::make_shared<bool>(*step == auth::Change::ENABLE);
    proposal_ = enables;
    store_.Propose(Caller::Internal(), std::move(command),
                   [enables, audit = member_.audit](const absl::StatusOr<ApplyResult>& result) {
                     if (!*enables || !result.ok() || !result->status.ok()) return;
                     KEEL_LOG_INFO("enabled authentication with the password of --root-password-file");
                     if (audit != nullptr)
                       audit->Record({.service = "keeld", .method = "EnableRoot"}, {.user = storage::kRootName});
                   });
  }
  return "root's first password is being set";
}

}  // namespace keel::server
