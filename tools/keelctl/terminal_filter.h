#pragma once

#include <ostream>
#include <streambuf>
#include <string>
#include "tools/keelctl/text.h"

namespace keel::ctl {

// A stream that passes everything on to another at once. For a terminal it makes control characters visible, so that no
// key, value or name can move the cursor or send the terminal a command.
class TerminalFilter final : private std::streambuf, public std::ostream {
 public:
  TerminalFilter(std::ostream& target, bool is_terminal) : std::ostream(this), target_(target), escapes_(is_terminal) {}

  // Returns the stream behind the filter. A caller that writes colours to it must pass users' text through Printable().
  std::ostream& raw() { return target_; }
  // Passes everything on unchanged from now on.
  void Disable() { escapes_ = false; }

 private:
  std::streamsize xsputn(const char* bytes, std::streamsize size) override {
    const std::string_view text(bytes, static_cast<size_t>(size));
    return (escapes_ ? target_ << Printable(text) : target_ << text).good() ? size : 0;
  }
  int overflow(int byte) override {
    const char c = static_cast<char>(byte);
    return byte == EOF || xsputn(&c, 1) == 1 ? 0 : EOF;
  }
  int sync() override { return target_.flush().good() ? 0 : -1; }

  std::ostream& target_;
  bool escapes_;
};

}  // namespace keel::ctl
