#include "client/src/holder_record.h"

#include <pwd.h>
#include <unistd.h>

#include <cerrno>
#include <climits>

#include "absl/strings/str_cat.h"
#include "records/holder.h"

namespace keel {
namespace {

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
  return records::EncodeHolder({host, getpid(), program, user, TruncatedNote(options.note)});
}

std::optional<LockHolder> ParseLockHolder(std::string_view value) {
  const std::optional<records::Holder> holder = records::DecodeHolder(value);
  if (!holder.has_value()) return std::nullopt;
  return LockHolder{holder->host, holder->pid, holder->program, holder->user, holder->note};
}

}  // namespace keel
