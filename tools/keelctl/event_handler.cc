#include "tools/keelctl/event_handler.h"

#include <sys/mman.h>
#include <unistd.h>
#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {

absl::StatusOr<CommandEnd> RunEventCommand(const std::vector<std::string>& command, const ResponseHeader& header,
                                           const Event& event, std::ostream& err) {
  constexpr size_t kVariableBytesMax = (size_t{128} << 10) - 1;  // Linux's limit on one environment variable.
  const std::string type = event.type == Event::Type::kPut ? "PUT" : "DELETE";
  std::vector<std::string> environment = {
      absl::StrCat("ETCD_WATCH_REVISION=", header.revision), "ETCD_WATCH_EVENT_TYPE=" + GoQuote(type),
      absl::StrCat("KEEL_WATCH_REVISION=", event.kv.mod_revision), "KEEL_WATCH_TYPE=" + type};
  std::vector<int> files;
  const absl::Cleanup close_files = [&] {
    for (const int file : files) close(file);
  };
  for (const auto& [part, bytes] : {std::pair("KEY", &event.kv.key), std::pair("VALUE", &event.kv.value)}) {
    const int file = memfd_create("keel-watch", 0);  // Creates an in-memory file that the command inherits.
    if (file >= 0) files.push_back(file);
    if (file < 0 || write(file, bytes->data(), bytes->size()) != static_cast<ssize_t>(bytes->size())) {
      return absl::ErrnoToStatus(errno, "cannot pass the event to the command");
    }
    environment.push_back(absl::StrCat("KEEL_WATCH_", part, "_FILE=/proc/self/fd/", file));
    for (const std::string& variable :
         {absl::StrCat("ETCD_WATCH_", part, "=", GoQuote(*bytes)), absl::StrCat("KEEL_WATCH_", part, "=", *bytes)}) {
      if (variable.size() <= kVariableBytesMax && variable.find('\0') == std::string::npos) {
        environment.push_back(variable);
        continue;
      }
      err << "revision " << event.kv.mod_revision << ": " << variable.substr(0, variable.find('='))
          << " is not set, because a variable cannot hold these " << bytes->size() << " bytes; read $KEEL_WATCH_"
          << part << "_FILE\n";
    }
  }
  return RunChildCommand(command, environment);
}

}  // namespace keel::ctl
