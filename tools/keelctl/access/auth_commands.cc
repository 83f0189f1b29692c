// The commands `auth`, `user` and `role`.

#include <map>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "keel/client.h"
#include "server/store/auth/root_reset.h"
#include "tools/keelctl/access/password_prompt.h"
#include "tools/keelctl/access/permission_text.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/printer.h"

namespace keel::ctl {
namespace {

// Holds the parsed arguments, and has a method for each command.
struct AuthCommands {
  Outcome Enable(Auth& auth) {
    absl::StatusOr<AuthResponse> done = auth.Enable();
    if (done.status().message() == "etcdserver: root user does not have root role") {
      done = auth.AddRole("root");
      if (done.ok() || absl::IsFailedPrecondition(done.status())) done = auth.GrantRole("root", "root");
      if (done.ok()) done = auth.Enable();
    }
    return Say(done, "Authentication Enabled");
  }
  Outcome Disable(Auth& auth) { return Say(auth.Disable(), "Authentication Disabled"); }
  Outcome Status(Auth& auth) {
    const auto status = auth.Status();
    if (status.ok()) PrinterFor(context)->AuthStatus(*status);
    return Outcome::Of(status.status());
  }
  Outcome ResetRoot() {
    const auto typed = ReadNewPassword("root", interactive, context.in, context.err);
    if (!typed.ok()) return Outcome::Of(typed.status(), kExitBadArguments);
    const absl::Status requested = server::RequestRootReset(data_dir, *typed);
    if (requested.ok()) context.out << "Restart the member of " << data_dir << " to set the new password of root\n";
    return Outcome::Of(requested);
  }

  Outcome AddUser(Auth& auth) {
    if (no_password && !password.empty())
      return Outcome::BadArguments("give --no-password or --new-user-password, not both");
    if (no_password) return Say(auth.AddUser(user, std::nullopt), "User " + user + " created");
    if (const size_t colon = user.find(':'); password.empty() && colon != std::string::npos) {
      password = user.substr(colon + 1);
      user.resize(colon);
    } else if (password.empty()) {
      const auto typed = ReadNewPassword(user, interactive, context.in, context.err);
      if (!typed.ok()) return Outcome::Of(typed.status(), kExitBadArguments);
      password = *typed;
    }
    if (user.empty()) return Outcome::BadArguments("empty user name is not allowed");
    if (password.empty() && !allows_empty_password) {
      return Outcome::BadArguments(
          "the password after the colon is empty; give one, or --no-password for a user who has a certificate");
    }
    return Say(auth.AddUser(user, password), "User " + user + " created");
  }
  Outcome DeleteUser(Auth& auth) { return Say(auth.DeleteUser(user), "User " + user + " deleted"); }
  Outcome ChangePassword(Auth& auth) {
    const auto typed = ReadNewPassword(user, interactive, context.in, context.err);
    if (!typed.ok()) return Outcome::Of(typed.status(), kExitBadArguments);
    return Say(auth.ChangePassword(user, *typed), "Password updated");
  }
  Outcome GetUser(Auth& auth) {
    const auto roles = auth.GetUser(user);
    if (!roles.ok() || context.flags.format != Format::kSimple) return List(NameList::kRoles, roles);
    context.out << "User: " << user << "\n";
    if (detail) return DescribeRoles(auth, roles->names);
    context.out << "Roles:";
    for (const std::string& name : roles->names) context.out << " " << name;
    context.out << "\n";
    return Outcome::Ok();
  }
  Outcome ListUsers(Auth& auth) { return List(NameList::kUsers, auth.ListUsers()); }
  Outcome GrantRole(Auth& auth) {
    return Say(auth.GrantRole(user, role), "Role " + role + " is granted to user " + user);
  }
  Outcome RevokeRole(Auth& auth) {
    return Say(auth.RevokeRole(user, role), "Role " + role + " is revoked from user " + user);
  }

  Outcome AddRole(Auth& auth) { return Say(auth.AddRole(role), "Role " + role + " created"); }
  Outcome DeleteRole(Auth& auth) { return Say(auth.DeleteRole(role), "Role " + role + " deleted"); }
  Outcome GetRole(Auth& auth) {
    const auto found = auth.GetRole(role);
    if (found.ok()) PrinterFor(context)->Role(role, *found);
    return Outcome::Of(found.status());
  }
  Outcome ListRoles(Auth& auth) { return List(NameList::kRoles, auth.ListRoles()); }
  Outcome GrantPermission(Auth& auth) {
    const std::map<std::string, Permission::Type> types = {{"read", Permission::Type::kRead},
                                                           {"write", Permission::Type::kWrite},
                                                           {"readwrite", Permission::Type::kReadWrite}};
    const auto known = types.find(absl::AsciiStrToLower(type));
    if (known == types.end()) return Outcome::BadArguments("invalid permission type: " + type);
    const auto permission = keys.ToPermission(known->second);
    if (!permission.ok()) return Outcome::Of(permission.status(), kExitBadArguments);
    return Say(auth.GrantPermission(role, *permission), "Role " + role + " updated");
  }
  Outcome RevokePermission(Auth& auth) {
    const auto permission = keys.ToPermission(Permission::Type::kReadWrite);
    if (!permission.ok()) return Outcome::Of(permission.status(), kExitBadArguments);
    return Say(auth.RevokePermission(role, *permission),
               absl::StrCat("Permission of ", permission->range_end.empty() ? "key " : "range ",
                            IntervalText(*permission), " is revoked from role ", role));
  }

  Outcome DescribeRoles(Auth& auth, const std::vector<std::string>& names) {
    // Describes the role root without asking the server, because a user may hold it although it was never created.
    const RoleResponse root{.permissions = {{Permission::Type::kReadWrite, "", std::string(1, '\0')}}};
    for (const std::string& name : names) {
      const absl::StatusOr<RoleResponse> found = name == "root" ? root : auth.GetRole(name);
      if (!found.ok()) return Outcome::Of(found.status());
      context.out << "\n";
      PrinterFor(context)->Role(name, *found);
    }
    return Outcome::Ok();
  }
  Outcome Say(const absl::StatusOr<AuthResponse>& done, const std::string& sentence) {
    if (done.ok()) PrinterFor(context)->AuthChanged(sentence, *done);
    return Outcome::Of(done.status());
  }
  Outcome List(NameList list, const absl::StatusOr<NamesResponse>& names) {
    if (names.ok()) PrinterFor(context)->Names(list, *names);
    return Outcome::Of(names.status());
  }

  Context& context;
  std::string user = {};
  std::string role = {};
  std::string password = {};
  std::string type = {};
  std::string data_dir = {};
  KeyArguments keys = {};
  bool no_password = false;
  bool allows_empty_password = false;
  bool interactive = true;
  bool detail = false;
};

}  // namespace

void AddAuthCommands(CLI::App& app, Context& context, Outcome& outcome) {
  const auto commands = std::make_shared<AuthCommands>(AuthCommands{context});
  const auto add = [&](CLI::App* group, const char* name, const char* help, Outcome (AuthCommands::*run)(Auth&)) {
    return AddCommand(*group, name, help, Formats::kNoTable, context, outcome, [commands, run] {
      const auto client = commands->context.client();
      return client.ok() ? ((*commands).*run)((*client)->auth()) : Outcome::Of(client.status(), kExitBadConnection);
    });
  };
  const auto of_user = [&](CLI::App* command) {
    command->add_option("name", commands->user, "the user")->required();
    return command;
  };
  const auto of_role = [&](CLI::App* command) {
    command->add_option("role", commands->role, "the role")->required();
    return command;
  };
  const auto prompting = [&](CLI::App* command) {
    command->add_flag("--interactive", commands->interactive,
                      "ask twice at a terminal (the default); a pipe gives one line");
    return command;
  };

  CLI::App* const auth = AddGroup(app, "auth", "switch authentication on and off");
  add(auth, "enable", "demand a login of every client; needs a user root", &AuthCommands::Enable);
  add(auth, "disable", "let every client do everything; users and roles are kept", &AuthCommands::Disable);
  add(auth, "status", "say whether authentication is enabled", &AuthCommands::Status);
  prompting(AddCommand(*auth, "reset-root", "replace a lost password of root, on the machine of a member",
                       Formats::kIgnored, context, outcome, [commands] { return commands->ResetRoot(); }))
      ->add_option("--data-dir", commands->data_dir, "the member's data directory")
      ->required();

  CLI::App* const user = AddGroup(app, "user", "who may log in, and with which roles");
  CLI::App* const add_user =
      prompting(of_user(add(user, "add", "make a user: NAME, or NAME:PASSWORD", &AuthCommands::AddUser)));
  add_user->add_option("--new-user-password", commands->password, "the password, instead of being asked for it");
  add_user->add_flag("--allow-empty-password", commands->allows_empty_password,
                     "accept 'NAME:' with an empty password, although anybody can then log in");
  add_user->add_flag("--no-password", commands->no_password, "the user is identified by a client certificate only");
  of_user(add(user, "delete", "delete a user and end the user's tokens", &AuthCommands::DeleteUser));
  of_user(add(user, "get", "show a user's roles", &AuthCommands::GetUser))
      ->add_flag("--detail", commands->detail, "with their permissions");
  add(user, "list", "list all users", &AuthCommands::ListUsers);
  prompting(of_user(add(user, "passwd", "change a user's password", &AuthCommands::ChangePassword)));
  of_role(of_user(add(user, "grant-role", "give a role to a user", &AuthCommands::GrantRole)));
  of_role(of_user(add(user, "revoke-role", "take a role from a user", &AuthCommands::RevokeRole)));

  CLI::App* const role = AddGroup(app, "role", "named sets of permissions on keys");
  of_role(add(role, "add", "make a role without permissions", &AuthCommands::AddRole));
  of_role(add(role, "delete", "delete a role, and take it from its users", &AuthCommands::DeleteRole));
  of_role(add(role, "get", "show a role's permissions", &AuthCommands::GetRole));
  add(role, "list", "list all roles", &AuthCommands::ListRoles);
  CLI::App* const grant =
      of_role(add(role, "grant-permission", "let a role read or write keys", &AuthCommands::GrantPermission));
  grant->add_option("type", commands->type, "read, write or readwrite")->required();
  commands->keys.AddTo(grant);
  commands->keys.AddTo(of_role(
      add(role, "revoke-permission", "remove a permission, named as it was granted", &AuthCommands::RevokePermission)));
}

}  // namespace keel::ctl
