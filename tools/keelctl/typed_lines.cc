#include "tools/keelctl/typed_lines.h"

#include <iconv.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "base/string_view.h"

namespace keel::ctl {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
constexpr std::string_view kLittleEndianMark = "\xff\xfe";
constexpr std::string_view kBigEndianMark = "\xfe\xff";

// Returns the text's encoding, or null if it needs no conversion. UTF-16 without a byte-order mark is recognised by the
// zero byte in its first character, which is ASCII in any valid input.
const char* EncodingOf(std::string_view text) {
  if (text.starts_with(kLittleEndianMark)) return "UTF-16LE";
  if (text.starts_with(kBigEndianMark)) return "UTF-16BE";
  if (text.size() < 2 || (text[0] == '\0') == (text[1] == '\0')) return nullptr;
  return text[1] == '\0' ? "UTF-16LE" : "UTF-16BE";
}

absl::StatusOr<std::string> ToUtf8(std::string text, const char* encoding) {
  const iconv_t converter = iconv_open("UTF-8", encoding);
  if (reinterpret_cast<intptr_t>(converter) == -1) {
    return absl::UnimplementedError(absl::StrCat("this system cannot convert ", encoding, "; save the text as UTF-8"));
  }
  std::string converted;
  char* from = text.data();
  size_t left = text.size();
  bool failed = false;
  while (left > 0 && !failed) {
    std::array<char, 4096> piece;
    char* to = piece.data();
    size_t room = piece.size();
    failed = iconv(converter, &from, &left, &to, &room) == static_cast<size_t>(-1) && errno != E2BIG;
    converted.append(piece.data(), piece.size() - room);
  }
  iconv_close(converter);
  if (failed) {
    return absl::InvalidArgumentError(
        absl::StrCat("the text looks like ", encoding, " but is not valid at byte ", text.size() - left));
  }
  return converted;
}

}  // namespace

absl::Status TypedLines::Decode(std::string* line) {
  // Detects UTF-16LE that starts with an empty line, by the unread zero byte after the line feed. Only buffered input
  // is examined, so that reading from a terminal does not block.
  const bool is_cut = line->empty() && in_->good() && in_->rdbuf()->in_avail() > 0 && in_->peek() == '\0';
  std::string text = in_->eof() ? *line : *line + '\n';
  const char* const encoding = is_cut ? "UTF-16LE" : EncodingOf(text);
  if (encoding == nullptr) return absl::OkStatus();
  text.append(std::istreambuf_iterator<char>(*in_), {});
  KEEL_ASSIGN_OR_RETURN(std::string converted, ToUtf8(std::move(text), encoding));
  converted_.str(std::move(converted));
  in_ = &converted_;
  std::getline(*in_, *line);
  return absl::OkStatus();
}

absl::StatusOr<bool> TypedLines::Next(std::string* line) {
  if (!std::getline(*in_, *line)) return false;
  if (!std::exchange(has_begun_, true)) {
    KEEL_RETURN_IF_ERROR(Decode(line));
    if (absl::StartsWith(*line, ToAbsl(kUtf8Mark))) line->erase(0, kUtf8Mark.size());
  }
  const bool is_last = in_->eof();
  has_lf_ = has_lf_ || !is_last;
  const size_t cr = line->find('\r');
  if (cr == std::string::npos) return true;
  if (is_last && !has_lf_) {
    // Splits the line at a lone CR, which some programs still write as a line ending.
    std::string rest = line->substr(cr + 1);
    line->resize(cr);
    if (rest.empty()) return true;
    converted_ = std::istringstream(std::move(rest));
    in_ = &converted_;
    return true;
  }
  if (line->back() == '\r') line->pop_back();
  return true;
}

}  // namespace keel::ctl
