#include "tools/keelctl/context/saved_contexts.h"

#include <unistd.h>
#include <cstdlib>
#include <filesystem>
#include <nlohmann/json.hpp>
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/links.h"
#include "base/status_macros.h"
#include "certificate/pair_files.h"

namespace keel::ctl {
namespace {

std::string ContextsPath() {
  for (const auto& [variable, rest] :
       {std::pair("KEELCTL_CONFIG", ""), std::pair("XDG_CONFIG_HOME", "/keel/contexts.json"),
        std::pair("HOME", "/.config/keel/contexts.json")}) {
    if (const char* const value = std::getenv(variable); value != nullptr && *value != '\0')
      return absl::StrCat(value, rest);
  }
  return "";
}

}  // namespace

absl::StatusOr<SavedContexts> SavedContexts::Load() {
  const std::string path = ContextsPath();
  SavedContexts saved;
  if (access(path.c_str(), F_OK) != 0) return saved;
  KEEL_ASSIGN_OR_RETURN(const std::string text, ReadPemFile(path));
  if (text.empty()) return saved;
  try {
    const nlohmann::json json = nlohmann::json::parse(text);
    json.at("current").get_to(saved.current);
    json.at("contexts").get_to(saved.contexts);
  } catch (const nlohmann::json::exception& error) {
    return absl::InvalidArgumentError(
        absl::StrCat(path, " is no file of contexts (", error.what(), "); correct or remove it"));
  }
  return saved;
}

absl::Status SavedContexts::Save() const {
  if (ContextsPath().empty())
    return absl::FailedPreconditionError("contexts have no place; set HOME or KEELCTL_CONFIG");
  const std::filesystem::path path = FollowLinks(ContextsPath()).path;
  std::error_code ignored;  // The write reports a missing directory.
  if (std::filesystem::is_other(path, ignored))
    return absl::FailedPreconditionError(path.string() + " is no regular file");
  std::filesystem::create_directories(path.parent_path(), ignored);
  try {
    return WritePrivateFile(path, nlohmann::json{{"current", current}, {"contexts", contexts}}.dump(2) + "\n");
  } catch (const nlohmann::json::exception&) {
    return absl::InvalidArgumentError("a context's name and settings must be UTF-8");
  }
}

absl::Status SavedContexts::CheckHas(const std::string& name) const {
  if (contexts.contains(name)) return absl::OkStatus();
  const std::string names =
      absl::StrJoin(contexts, ", ", [](std::string* out, const auto& entry) { *out += entry.first; });
  return absl::NotFoundError(
      absl::StrCat("there is no context '", name, "'; ",
                   names.empty() ? "make one with `keelctl context add`" : "choose one of " + names));
}

}  // namespace keel::ctl
