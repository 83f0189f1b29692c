#include "tools/keelctl/confirm.h"

#include <csignal>
#include "absl/strings/ascii.h"

namespace keel::ctl {
namespace {

// Lets a signal end the process for as long as this object lives.
class FatalSignal {
 public:
  explicit FatalSignal(int number) : number_(number) {
    struct sigaction fatal = {};
    fatal.sa_handler = SIG_DFL;
    sigaction(number, &fatal, &before_);
  }
  ~FatalSignal() { sigaction(number_, &before_, nullptr); }

 private:
  const int number_;
  struct sigaction before_ = {};
};

}  // namespace

absl::Status Confirm(Context& context, const std::string& question) {
  // The stream would resume its read after a handled signal.
  const FatalSignal interrupt(SIGINT);
  const FatalSignal terminate(SIGTERM);
  context.out << std::flush;
  context.err << question << " [y/N] " << std::flush;
  std::string answer;
  if (!std::getline(context.in, answer)) context.err << "\n";
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  if (answer == "y" || answer == "yes") return absl::OkStatus();
  return absl::AbortedError("nothing was changed; answer y, or pass --yes");
}

}  // namespace keel::ctl
