#include "tools/keelctl/access/password_prompt.h"

#include <termios.h>
#include <unistd.h>

#include <csignal>
#include <iostream>
#include <map>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace keel::ctl {
namespace {

termios terminal_with_echo;

bool IsKeyboard(const std::istream& in) { return &in == &std::cin && isatty(STDIN_FILENO) == 1; }

// Turns off the terminal's echo until this object is destroyed or a signal ends the program.
class EchoOff {
 public:
  EchoOff() {
    tcgetattr(STDIN_FILENO, &terminal_with_echo);
    struct sigaction restore{};
    restore.sa_flags = SA_RESETHAND;
    restore.sa_handler = [](int number) {
      tcsetattr(STDIN_FILENO, TCSANOW, &terminal_with_echo);
      raise(number);
    };
    for (const int number : {SIGINT, SIGTERM, SIGQUIT}) sigaction(number, &restore, &handlers_[number]);
    termios silent = terminal_with_echo;
    silent.c_lflag = (silent.c_lflag & ~ECHO) | ECHONL;
    tcsetattr(STDIN_FILENO, TCSANOW, &silent);
  }
  ~EchoOff() {
    tcsetattr(STDIN_FILENO, TCSANOW, &terminal_with_echo);
    for (const auto& [number, handler] : handlers_) sigaction(number, &handler, nullptr);
  }

 private:
  std::map<int, struct sigaction> handlers_;
};

}  // namespace

absl::StatusOr<std::string> ReadPassword(const std::string& prompt, std::istream& in, std::ostream& err) {
  std::optional<EchoOff> hidden;
  if (IsKeyboard(in)) {
    hidden.emplace();
    err << prompt << std::flush;
  }
  std::string line;
  if (!std::getline(in, line)) return absl::InvalidArgumentError("failed to read password: the input has ended");
  // Removes the byte-order mark and carriage return that Windows editors add to a password file.
  if (line.starts_with("\xEF\xBB\xBF")) line.erase(0, 3);
  if (line.ends_with('\r')) line.pop_back();
  return line;
}

absl::StatusOr<std::string> ReadNewPassword(const std::string& user, bool confirm, std::istream& in,
                                            std::ostream& err) {
  KEEL_ASSIGN_OR_RETURN(std::string password, ReadPassword(absl::StrCat("Password of ", user, ": "), in, err));
  if (password.empty()) return absl::InvalidArgumentError("empty password");
  if (!confirm || !IsKeyboard(in)) return password;
  KEEL_ASSIGN_OR_RETURN(const std::string again,
                        ReadPassword(absl::StrCat("Type password of ", user, " again for confirmation: "), in, err));
  if (again != password) return absl::InvalidArgumentError("given passwords are different");
  return password;
}

absl::Status CompleteLogin(std::string* user, std::string* password, std::istream& in, std::ostream& err) {
  if (user->empty()) password->clear();
  if (user->empty() || !password->empty()) return absl::OkStatus();
  if (const size_t colon = user->find(':'); colon != std::string::npos) {
    *password = user->substr(colon + 1);
    user->resize(colon);
    return absl::OkStatus();
  }
  KEEL_ASSIGN_OR_RETURN(*password, ReadPassword("Password: ", in, err));
  return absl::OkStatus();
}

}  // namespace keel::ctl
