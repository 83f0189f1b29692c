// The command `can` tells whether a user may read or write some keys, and through which roles.

#include <memory>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "keel/client.h"
#include "storage/state/key_set.h"
#include "tools/keelctl/access/permission_text.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/json_line.h"

namespace keel::ctl {
namespace {

struct CanArguments {
  std::string user;
  std::string action;
  KeyArguments keys;
};

struct RolePermission {
  std::string role;
  Permission permission;
};

storage::KeyInterval KeysOf(const Permission& permission) {
  return storage::IntervalOf(permission.key, permission.range_end);
}

// Returns the user's permissions that grant at least a part of `wanted`.
absl::StatusOr<std::vector<RolePermission>> FindPermissions(Auth& auth, const std::string& user,
                                                            const Permission& wanted) {
  KEEL_ASSIGN_OR_RETURN(const NamesResponse roles, auth.GetUser(user));
  std::vector<RolePermission> found;
  for (const std::string& name : roles.names) {
    if (name == "root") return std::vector<RolePermission>{{name, Permission::OnPrefix("")}};
    KEEL_ASSIGN_OR_RETURN(const RoleResponse role, auth.GetRole(name));
    for (const Permission& each : role.permissions) {
      if (Includes(each, wanted.type) && KeysOf(each).Overlaps(KeysOf(wanted))) found.push_back({name, each});
    }
  }
  return found;
}

std::string KeysText(const Permission& permission) {
  return KeysOf(permission).everything() ? "all keys" : PermissionText(permission);
}

Outcome RunCan(Context& context, const CanArguments& arguments) {
  const bool reads = arguments.action == "get" || arguments.action == "watch";
  if (!reads && arguments.action != "put" && arguments.action != "del") {
    return Outcome::BadArguments(absl::StrCat("unknown action '", arguments.action, "'; use get, watch, put or del"));
  }
  const auto wanted = arguments.keys.ToPermission(reads ? Permission::Type::kRead : Permission::Type::kWrite);
  if (!wanted.ok()) return Outcome::Of(wanted.status(), kExitBadArguments);
  if (wanted->key.empty() || KeysOf(*wanted).empty())
    return Outcome::BadArguments("KEY is empty, or END is not after it");
  // Errors exit with kExitBadConnection, because exit status 1 means "no".
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const auto found = FindPermissions((*client)->auth(), arguments.user, *wanted);
  if (!found.ok()) return Outcome::Of(found.status(), kExitBadConnection);
  if (const auto status = (*client)->auth().Status(); status.ok() && !status->enabled) {
    context.err << "Authentication is disabled, so everybody may do everything. Once it is enabled:\n";
  }

  std::vector<storage::KeyInterval> granted;
  for (const RolePermission& each : *found) granted.push_back(KeysOf(each.permission));
  const bool allowed = storage::KeySet(granted).Covers(KeysOf(*wanted));
  nlohmann::ordered_json json = {{"allowed", allowed}, {"through", nlohmann::ordered_json::array()}};
  std::string text = absl::StrCat(allowed ? "yes: " : "no: ", arguments.user, allowed ? " may " : " may not ",
                                  arguments.action, " ", KeysText(*wanted), "\n");
  for (const RolePermission& each : *found) {
    json["through"].push_back({{"role", each.role}, {"keys", KeysText(each.permission)}});
    absl::StrAppend(&text, "  role ", each.role, allowed ? " grants " : " grants only ", KeysText(each.permission),
                    "\n");
  }
  context.out << (context.flags.format == Format::kJson ? JsonLine(json) : text);
  return {allowed ? kExitOk : kExitError};
}

}  // namespace

void AddCanCommand(CLI::App& app, Context& context, Outcome& outcome) {
  const auto arguments = std::make_shared<CanArguments>();
  CLI::App* const command =
      AddCommand(app, "can", "say whether a user may read or write keys, and through which role", Formats::kTextOrJson,
                 context, outcome, [&context, arguments] { return RunCan(context, *arguments); });
  command->add_option("name", arguments->user, "the user")->required();
  command->add_option("action", arguments->action, "get, watch, put or del")->required();
  arguments->keys.AddTo(command);
}

}  // namespace keel::ctl
