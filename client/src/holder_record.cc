#include "client/src/holder_record.h"

#include <pwd.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"

namespace keel {
namespace {

// This start tells a record from an election's proposal, and carries the number of the format.
constexpr char kHolderRecordStart[] = R"({"keel_holder":1,)";
constexpr size_t kHolderRecordBytesMax = 16384;

std::string HolderJsonString(const std::string& text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string SystemUserName() {
  passwd entry = {};
  passwd* found = nullptr;
  char buffer[4096];
  getpwuid_r(geteuid(), &entry, buffer, sizeof buffer, &found);
  return found != nullptr ? std::string(found->pw_name) : absl::StrCat(geteuid());
}

// Cuts between UTF-8 characters, which have at most three continuation bytes.
std::string TruncatedNote(const std::string& note) {
  size_t size = LockOptions::kNoteBytesMax;
  for (int i = 0; i < 3 && size < note.size() && (note[size] & 0xc0) == 0x80; ++i) --size;
  return note.substr(0, size);
}

}  // namespace

std::string client::HolderRecord(const LockOptions& options) {
  if (options.anonymous) return "";
  // The name is looked up once, because the lookup may go to a directory service.
  static const std::string& user = *new std::string(SystemUserName());
  char host[HOST_NAME_MAX + 1] = {};
  if (gethostname(host, sizeof host) != 0) host[0] = '\0';
  const std::string program = std::string(program_invocation_short_name).substr(0, NAME_MAX);
  return absl::StrCat(kHolderRecordStart, R"("host":)", HolderJsonString(host), R"(,"pid":)", getpid(),
                      R"(,"program":)", HolderJsonString(program), R"(,"user":)", HolderJsonString(user), R"(,"note":)",
                      HolderJsonString(TruncatedNote(options.note)), "}");
}

std::optional<LockHolder> ParseLockHolder(std::string_view value) {
  if (!value.starts_with(kHolderRecordStart) || value.size() > kHolderRecordBytesMax) return std::nullopt;
  const nlohmann::json record = nlohmann::json::parse(value, nullptr, /*allow_exceptions=*/false);
  if (!record.is_object()) return std::nullopt;
  const auto text = [&](const char* name) {
    const auto field = record.find(name);
    return field != record.end() && field->is_string() ? field->get<std::string>() : std::string();
  };
  const auto pid = record.find("pid");
  return LockHolder{.host = text("host"),
                    .pid = pid != record.end() && pid->is_number_integer() ? pid->get<int64_t>() : 0,
                    .program = text("program"),
                    .user = text("user"),
                    .note = text("note")};
}

}  // namespace keel
