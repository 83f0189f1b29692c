#include "document/dialects.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "absl/strings/match.h"

namespace keel::document {
namespace {

// Every format allows these digits as a value and inside a string. A counter follows them, so that keys differ.
constexpr char kMaskDigits[] = "7309184526";
constexpr size_t kTagBytesMax = 1000;
constexpr int kPlaceholdersMax = 100;

// Returns the position of the quote that ends the string, or one beyond the text.
size_t EndOfJsonString(const std::string& text, size_t at) {
  for (++at; at < text.size() && text[at] != '"'; ++at) {
    if (text[at] == '\\') ++at;
  }
  return at;
}

// Returns the template tag with which `rest` begins, or an empty text.
std::string_view LeadingTag(std::string_view rest) {
  if (rest.starts_with("{{\"")) return {};  // That is JSON with a brace too many.
  for (const auto& [open, close] :
       {std::pair("${{", "}}"), {"{{", "}}"}, {"{%", "%}"}, {"{#", "#}"}, {"<%", "%>"}, {"${", "}"}}) {
    if (!rest.starts_with(open)) continue;
    const size_t end = rest.substr(0, kTagBytesMax).find(close, 2);
    return end == std::string_view::npos ? "" : rest.substr(0, end + std::string_view(close).size());
  }
  return {};
}

// Follows the blocks of a template.
class TemplateBlocks {
 public:
  // Returns whether the tag is a directive, which yields no value.
  bool Take(std::string_view tag) {
    if (tag.starts_with('$') || tag.starts_with("<%=")) return false;
    const std::string_view inside = tag.substr(std::min(tag.find_first_not_of("{<%-+ \t"), tag.size()));
    const std::string_view word = inside.substr(0, inside.find_first_of(" \t\n(}%-"));
    if (std::set<std::string_view>{"if", "unless", "for", "range", "with", "define", "block"}.contains(word)) {
      ++depth_;
    } else if (word == "else" || word == "elif" || word == "elsif") {
      if (skipped_depth_ == 0) skipped_depth_ = depth_;
    } else if (std::set<std::string_view>{"end", "endif", "endfor", "endwith", "endblock"}.contains(word)) {
      if (skipped_depth_ == depth_) skipped_depth_ = 0;
      depth_ = std::max(depth_ - 1, 0);
    } else {
      return !tag.starts_with("{{") || word.starts_with("/*") || tag.find("nindent") != std::string_view::npos;
    }
    return true;
  }

  bool is_skipping() const { return skipped_depth_ != 0; }

 private:
  int depth_ = 0;
  int skipped_depth_ = 0;  // The depth of the block whose later branches are being skipped.
};

bool StandsAlone(const std::string& before, std::string_view after) {
  const size_t last = before.find_last_not_of(" \t");
  const size_t next = after.find_first_not_of(" \t\r");
  return (last == std::string::npos || before[last] == '\n') && (next == std::string_view::npos || after[next] == '\n');
}

// Spring's keys may be nested, dotted, or both.
bool TakeActivationBelow(const std::string& path, Json* object) {
  if (!object->is_object()) return false;
  bool is_found = false;
  for (auto it = object->begin(); it != object->end();) {
    const std::string name = path + it.key();
    const bool activates =
        name.starts_with("spring.config.activate") || (name == "spring.profiles" && !it->is_object());
    const bool contains = !activates && name.starts_with("spring") && TakeActivationBelow(name + ".", &*it);
    is_found |= activates || contains;
    it = activates || (contains && it->empty()) ? object->erase(it) : std::next(it);
  }
  return is_found;
}

}  // namespace

std::string WithoutJsonComments(std::string text) {
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      at = EndOfJsonString(text, at);
    } else if (text[at] == '/' && (text[at + 1] == '/' || text[at + 1] == '*')) {
      const bool is_block = text[at + 1] == '*';
      const size_t close = is_block ? text.find("*/", at + 2) : std::min(text.find_first_of("\r\n", at), text.size());
      if (close == std::string::npos) break;
      for (size_t i = at; i < close + (is_block ? 2 : 0); ++i) text[i] = text[i] == '\n' ? '\n' : ' ';
    }
  }
  return text;
}

std::string WithoutTrailingCommas(std::string text) {
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] == '"') {
      at = EndOfJsonString(text, at);
    } else if (text[at] == ',') {
      const size_t next = text.find_first_not_of(" \t\r\n", at + 1);
      if (next != std::string::npos && (text[next] == '}' || text[next] == ']')) text[at] = ' ';
    }
  }
  return text;
}

MaskedTemplate MaskTemplate(const std::string& text) {
  MaskedTemplate masked;
  TemplateBlocks blocks;
  int expressions = 0;
  for (std::string_view rest = text; !rest.empty();) {
    const std::string_view tag = LeadingTag(rest);
    if (tag.empty()) {
      if (!blocks.is_skipping() || rest.front() == '\n') masked.text += rest.front();
      rest.remove_prefix(1);
      continue;
    }
    rest.remove_prefix(tag.size());
    if (blocks.Take(tag) || StandsAlone(masked.text, rest)) {
      masked.has_directives = true;
    } else if (!blocks.is_skipping()) {
      masked.text += kMaskDigits + std::to_string(++expressions);
    }
    masked.text.append(static_cast<size_t>(std::ranges::count(tag, '\n')), '\n');
  }
  return masked;
}

std::optional<std::vector<Json>> ReadingsOfPlaceholder(const Json& value) {
  if (!value.is_string() && !value.is_number()) return std::nullopt;
  const std::string text = value.is_string() ? value.get<std::string>() : value.dump();
  if (absl::StrContains(text, kMaskDigits) || text.find("}}", text.find("{{")) != std::string::npos)
    return std::vector<Json>();
  if (!absl::StrContains(text, "${")) return std::nullopt;
  std::vector<Json> readings;
  // "${N:-1}" means -1 to Spring, and 1 to a shell.
  for (const bool is_shell : {false, true}) {
    std::string each = text;
    for (int i = 0; i < kPlaceholdersMax && absl::StrContains(each, "${"); ++i) {
      const size_t open = each.rfind("${");  // The last placeholder contains no other.
      const size_t close = each.find('}', open);
      const size_t colon = each.find(':', open);
      if (close == std::string::npos) return std::nullopt;
      if (colon > close || each[colon + 1] == '?') return std::vector<Json>();
      const size_t start = colon + (is_shell && each[colon + 1] == '-' ? 2 : 1);
      each.erase(close, 1).erase(open, start - open);
    }
    readings.push_back(PlainScalar(each));
    readings.emplace_back(each);
  }
  return readings;
}

bool TakeSpringActivation(Json* document) { return TakeActivationBelow("", document); }

}  // namespace keel::document
