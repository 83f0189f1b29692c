#include "tools/keelctl/agent/file_outline.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"

namespace keel::ctl::agent {
namespace {

struct OutlineToken {
  char sign = 0;  // It is zero for a word or a string.
  std::string word = {};
};

// Takes all that precedes `end`, and `end` too.
std::string TakeThrough(std::string_view end, std::string_view* text) {
  std::string taken(text->substr(0, text->find(end)));
  text->remove_prefix(std::min(text->size(), taken.size() + end.size()));
  return taken;
}

// A string that is not closed ends with its line, and gives only the sign of a quote.
OutlineToken TakeQuoted(std::string_view* text) {
  size_t end = 1;
  while (end < text->size() && (*text)[end] != text->front() && (*text)[end] != '\n')
    end += (*text)[end] == '\\' ? 2 : 1;
  const std::string escaped(text->substr(1, end - 1));
  const bool is_closed = end < text->size() && (*text)[end] != '\n';
  text->remove_prefix(std::min(text->size(), end + 1));
  if (!is_closed) return {.sign = '"'};
  std::string plain;
  return {.word = absl::CUnescape(escaped, &plain) ? plain : escaped};
}

std::vector<OutlineToken> OutlineTokens(std::string_view text) {
  const auto is_in_word = [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-' || c == '.'; };
  std::vector<OutlineToken> tokens;
  while (!text.empty()) {
    if (text.starts_with('#') || text.starts_with("//") || text.starts_with("/*")) {
      TakeThrough(text.starts_with("/*") ? "*/" : "\n", &text);
    } else if (text.starts_with("<<")) {
      text.remove_prefix(text.starts_with("<<-") ? 3 : 2);
      const std::string end(absl::StripAsciiWhitespace(TakeThrough("\n", &text)));
      tokens.push_back({.word = TakeThrough(end, &text)});
    } else if (text.front() == '"' || text.front() == '\'') {
      tokens.push_back(TakeQuoted(&text));
    } else if (is_in_word(text.front())) {
      tokens.push_back({.word = {text.begin(), std::ranges::find_if_not(text, is_in_word)}});
      text.remove_prefix(tokens.back().word.size());
    } else {
      if (absl::ascii_ispunct(text.front())) tokens.push_back({.sign = text.front() == ':' ? '=' : text.front()});
      text.remove_prefix(1);
    }
  }
  return tokens;
}

bool AreWhole(const std::vector<OutlineToken>& tokens) {
  if (tokens.empty()) return true;
  const auto count = [&tokens](char sign) { return std::ranges::count(tokens, sign, &OutlineToken::sign); };
  const bool ends_with_key = tokens.back().sign == 0 && (tokens.size() == 1 || tokens[tokens.size() - 2].sign != '=');
  return count('{') == count('}') && count('[') == count(']') && count('"') == 0 && tokens.back().sign != '=' &&
         !ends_with_key;
}

}  // namespace

std::string OutlineBlock::Field(std::string_view name) const {
  for (const auto& [given, value] : fields) {
    if (absl::AsciiStrToLower(absl::StrReplaceAll(given, {{"_", ""}})) == name) return value;
  }
  return "";
}

FileOutline OutlineOf(std::string_view text) {
  const std::vector<OutlineToken> tokens = OutlineTokens(text);
  int depth = !tokens.empty() && tokens.front().sign == '{' ? -1 : 0;  // JSON has braces around the settings.
  std::string key;
  FileOutline outline;
  for (size_t i = 0; i < tokens.size(); ++i) {
    const OutlineToken& token = tokens[i];
    if (token.sign == '{' && depth++ == 0) {
      outline.settings.erase(key);
      outline.blocks.push_back({key, {}});
    }
    if (token.sign == '}') --depth;
    if (token.sign != 0) continue;
    if (depth == 0) key = absl::AsciiStrToLower(token.word);
    if (i + 2 >= tokens.size()) continue;
    if (tokens[i + 1].sign == '=' && tokens[i + 2].sign == 0) {
      if (depth == 0) outline.settings[key] = tokens[i + 2].word;
      if (depth == 1) outline.blocks.back().fields[token.word] = tokens[i + 2].word;
      i += 2;
    } else if (depth == 0 && tokens[i + 2].sign == '[') {
      outline.settings[key] = "[]";
    } else if (tokens[i + 1].sign == 0 && tokens[i + 2].sign == '{') {
      ++i;  // The next word is the block's label.
    }
  }
  outline.is_whole = AreWhole(tokens);
  return outline;
}

}  // namespace keel::ctl::agent
