#include "document/yaml.h"

// The whole header of libfyaml 0.9.6 does not compile as C++, and older versions do not have its parts.
#if __has_include(<libfyaml/libfyaml-core.h>)
#include <libfyaml/libfyaml-core.h>
#else
#include <libfyaml.h>
#endif
#include <yaml.h>

#include <algorithm>
#include <map>
#include <set>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "base/utf8.h"

namespace keel::document {
namespace {

constexpr size_t kAliasBytesMax = size_t{64} << 20;
constexpr size_t kBytesPerNode = 32;
constexpr std::string_view kStandardTag = "tag:yaml.org,2002:";

std::string TextOf(fy_token* token) {
  size_t size = 0;
  const char* const text = token == nullptr ? nullptr : fy_token_get_text(token, &size);
  return text == nullptr ? "" : std::string(text, size);
}

std::string TextOf(const yaml_char_t* text) { return text == nullptr ? "" : reinterpret_cast<const char*>(text); }

// Replaces each "<<" entry by the entries that it names, except for those whose keys the mapping has already.
absl::Status ResolveMerges(YamlNode* mapping) {
  std::vector<YamlNode::Ptr> sources;
  std::set<std::string> keys;
  for (auto& [key, value] : std::exchange(mapping->entries, {})) {
    if (key->text != "<<" || key->type == "str") {
      keys.insert(key->text);
      mapping->entries.emplace_back(key, value);
    } else if (value->kind == YamlNode::Kind::kSequence) {
      sources.insert(sources.end(), value->items.begin(), value->items.end());
    } else {
      sources.push_back(value);
    }
  }
  for (const YamlNode::Ptr& source : sources) {
    if (source->kind != YamlNode::Kind::kMapping) return ErrorAtLine(source->line, "<< must merge a mapping");
    for (const auto& entry : source->entries) {
      if (keys.insert(entry.first->text).second) mapping->entries.push_back(entry);
    }
  }
  return absl::OkStatus();
}

// Builds the documents from the events of either parser.
class TreeBuilder {
 public:
  absl::Status Take(fy_event* event) {
    if (const fy_mark* const mark = fy_event_start_mark(event)) line_ = mark->line + 1;
    switch (event->type) {
      case FYET_DOCUMENT_START:
        anchors_.clear();
        return absl::OkStatus();
      case FYET_SCALAR:
        return TakeScalar(TextOf(event->scalar.value), TextOf(event->scalar.anchor), TextOf(event->scalar.tag),
                          event->scalar.value == nullptr || fy_token_scalar_style(event->scalar.value) == FYSS_PLAIN);
      case FYET_ALIAS:
        return TakeAlias(TextOf(event->alias.anchor));
      case FYET_SEQUENCE_START:
        return Open(YamlNode::Kind::kSequence, TextOf(event->sequence_start.anchor));
      case FYET_MAPPING_START:
        return Open(YamlNode::Kind::kMapping, TextOf(event->mapping_start.anchor));
      case FYET_SEQUENCE_END:
      case FYET_MAPPING_END:
        return Close();
      default:
        return absl::OkStatus();
    }
  }

  absl::Status Take(const yaml_event_t& event) {
    line_ = static_cast<int>(event.start_mark.line) + 1;
    switch (event.type) {
      case YAML_DOCUMENT_START_EVENT:
        anchors_.clear();
        return absl::OkStatus();
      case YAML_SCALAR_EVENT: {
        const auto& scalar = event.data.scalar;
        return TakeScalar(std::string(reinterpret_cast<const char*>(scalar.value), scalar.length),
                          TextOf(scalar.anchor), TextOf(scalar.tag), scalar.style == YAML_PLAIN_SCALAR_STYLE);
      }
      case YAML_ALIAS_EVENT:
        return TakeAlias(TextOf(event.data.alias.anchor));
      case YAML_SEQUENCE_START_EVENT:
        return Open(YamlNode::Kind::kSequence, TextOf(event.data.sequence_start.anchor));
      case YAML_MAPPING_START_EVENT:
        return Open(YamlNode::Kind::kMapping, TextOf(event.data.mapping_start.anchor));
      case YAML_SEQUENCE_END_EVENT:
      case YAML_MAPPING_END_EVENT:
        return Close();
      default:
        return absl::OkStatus();
    }
  }

  int line() const { return line_; }
  const std::vector<YamlNode::Ptr>& documents() const { return documents_; }

 private:
  // A node, with the size and height that it would have if its aliases were expanded.
  struct Subtree {
    std::shared_ptr<YamlNode> node;
    size_t bytes = kBytesPerNode;
    size_t height = 1;
    bool is_closed = false;
  };

  absl::Status TakeScalar(std::string text, const std::string& anchor, const std::string& tag, bool is_plain) {
    KEEL_RETURN_IF_ERROR(Open(YamlNode::Kind::kScalar, anchor));
    YamlNode& node = *open_.back()->node;
    node.text = std::move(text);
    if (!IsUtf8(node.text)) return ErrorAtLine(line_, "an escape sequence stands for no character");
    if (tag.starts_with(kStandardTag)) {
      node.type = tag.substr(kStandardTag.size());
    } else if (tag == "!" || !is_plain) {
      node.type = "str";
    }
    open_.back()->bytes += node.text.size();
    return Close();
  }

  absl::Status TakeAlias(const std::string& name) {
    const auto anchor = anchors_.find(name);
    if (anchor == anchors_.end()) {
      return ErrorAtLine(line_, absl::StrCat("the alias *", name, " has no anchor; quote text that begins with *"));
    }
    const Subtree& subtree = *anchor->second;
    if (!subtree.is_closed || open_.size() + subtree.height > kNestingMax) {
      return ErrorAtLine(line_, absl::StrCat("the alias *", name, " contains itself or nests too deeply"));
    }
    alias_bytes_ += subtree.bytes;
    if (alias_bytes_ > kAliasBytesMax) return ErrorAtLine(line_, "the aliases expand to more than 64 MiB");
    Attach(subtree);
    return absl::OkStatus();
  }

  absl::Status Open(YamlNode::Kind kind, const std::string& anchor) {
    if (open_.size() > kNestingMax)
      return ErrorAtLine(line_, absl::StrCat("nested deeper than ", kNestingMax, " levels"));
    const auto subtree = std::make_shared<Subtree>();
    subtree->node = std::make_shared<YamlNode>();
    subtree->node->kind = kind;
    subtree->node->line = line_;
    if (!anchor.empty()) anchors_[anchor] = subtree;
    open_.push_back(subtree);
    return absl::OkStatus();
  }

  absl::Status Close() {
    if (open_.empty() || AwaitsValue(*open_.back()->node)) return ErrorAtLine(line_, "a collection ends too early");
    const std::shared_ptr<Subtree> subtree = std::move(open_.back());
    open_.pop_back();
    subtree->is_closed = true;
    KEEL_RETURN_IF_ERROR(ResolveMerges(subtree->node.get()));
    Attach(*subtree);
    return absl::OkStatus();
  }

  static bool AwaitsValue(const YamlNode& node) { return !node.entries.empty() && !node.entries.back().second; }

  void Attach(const Subtree& child) {
    if (open_.empty()) return documents_.push_back(child.node);
    Subtree& parent = *open_.back();
    parent.bytes += child.bytes;
    parent.height = std::max(parent.height, child.height + 1);
    if (parent.node->kind == YamlNode::Kind::kSequence) {
      parent.node->items.push_back(child.node);
    } else if (AwaitsValue(*parent.node)) {
      parent.node->entries.back().second = child.node;
    } else {
      parent.node->entries.emplace_back(child.node, nullptr);
    }
  }

  int line_ = 1;
  size_t alias_bytes_ = 0;
  std::vector<std::shared_ptr<Subtree>> open_;
  std::map<std::string, std::shared_ptr<Subtree>> anchors_;
  std::vector<YamlNode::Ptr> documents_;
};

// Refuses invalid characters before parsing, because the parser stops silently at some, ignoring the remaining text.
absl::Status CheckCharacters(std::string_view text) {
  for (int number = 1; !text.empty(); ++number) {
    const std::string_view line = text.substr(0, text.find('\n'));
    if (!IsUtf8(line)) return ErrorAtLine(number, "the text is not UTF-8; save the file as UTF-8");
    if (std::ranges::any_of(line, [](unsigned char c) { return c < ' ' && c != '\t' && c != '\r'; })) {
      return ErrorAtLine(number, "YAML allows no control character; write it as an escape in double quotes");
    }
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::vector<YamlNode::Ptr>> Parse(std::string_view text, unsigned flags) {
  fy_diag_cfg silent{};
  fy_diag_cfg_default(&silent);
  silent.fp = nullptr;
  silent.output_fn = [](fy_diag*, void*, const char*, size_t) {};
  const std::unique_ptr<fy_diag, void (*)(fy_diag*)> errors(fy_diag_create(&silent), fy_diag_destroy);
  KEEL_CHECK(errors != nullptr);
  fy_diag_set_collect_errors(errors.get(), true);

  fy_parse_cfg options{};
  // NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): the enum holds flags.
  options.flags = static_cast<fy_parse_cfg_flags>(FYPCF_QUIET | FYPCF_JSON_NONE | flags);
  options.diag = errors.get();
  const std::unique_ptr<fy_parser, void (*)(fy_parser*)> parser(fy_parser_create(&options), fy_parser_destroy);
  KEEL_CHECK(parser != nullptr && fy_parser_set_string(parser.get(), text.data(), text.size()) == 0);

  TreeBuilder builder;
  bool has_ended = false;
  while (fy_event* const event = fy_parser_parse(parser.get())) {
    has_ended = event->type == FYET_STREAM_END;
    const absl::Status taken = builder.Take(event);
    fy_parser_event_free(parser.get(), event);
    KEEL_RETURN_IF_ERROR(taken);
  }
  if (has_ended && !fy_parser_get_stream_error(parser.get())) return builder.documents();
  void* position = nullptr;
  while (const fy_diag_error* const error = fy_diag_errors_iterate(errors.get(), &position)) {
    const fy_mark* const mark = fy_token_start_mark(error->fyt);
    if (error->type == FYET_ERROR) return ErrorAtLine(mark != nullptr ? mark->line + 1 : builder.line(), error->msg);
  }
  return ErrorAtLine(builder.line(), "the text that follows is not YAML");
}

absl::StatusOr<std::vector<YamlNode::Ptr>> ParseByStandard(std::string_view text) {
  absl::StatusOr<std::vector<YamlNode::Ptr>> strict = Parse(text, /*flags=*/0);
  // Retries with lenient indentation, to accept a closing bracket in the column of its key, as common parsers do.
  // Errors about quotes are not retried, because an unclosed quote would swallow the settings below it unnoticed.
  const absl::string_view error = strict.status().message();
  if (strict.ok() || (absl::StrContains(error, "quoted") && !absl::StrContains(error, "flow"))) return strict;
  return Parse(text, FYPCF_SLOPPY_FLOW_INDENTATION);
}

absl::StatusOr<std::vector<YamlNode::Ptr>> ParseLeniently(std::string_view text) {
  yaml_parser_t parser;
  KEEL_CHECK(yaml_parser_initialize(&parser) == 1);
  const absl::Cleanup deleter = [&parser] { yaml_parser_delete(&parser); };
  yaml_parser_set_input_string(&parser, reinterpret_cast<const unsigned char*>(text.data()), text.size());
  TreeBuilder builder;
  for (yaml_event_t event; yaml_parser_parse(&parser, &event) == 1;) {
    const bool has_ended = event.type == YAML_STREAM_END_EVENT;
    const absl::Status taken = builder.Take(event);
    yaml_event_delete(&event);
    KEEL_RETURN_IF_ERROR(taken);
    if (has_ended) return builder.documents();
  }
  return ErrorAtLine(builder.line(), "the text that follows is not YAML");
}

}  // namespace

bool YamlNode::is_null() const {
  return is_scalar() && (type.empty() || type == "null") &&
         (text.empty() || text == "~" || text == "null" || text == "Null" || text == "NULL");
}

absl::Status ErrorAtLine(int line, const std::string& problem) {
  return absl::InvalidArgumentError(absl::StrCat("line ", line, ": ", problem));
}

absl::StatusOr<std::vector<YamlNode::Ptr>> ParseYaml(std::string_view text, std::string* warning) {
  KEEL_RETURN_IF_ERROR(CheckCharacters(text));
  if (text.empty()) return std::vector<YamlNode::Ptr>();
  absl::StatusOr<std::vector<YamlNode::Ptr>> standard = ParseByStandard(text);
  if (standard.ok()) return standard;
  absl::StatusOr<std::vector<YamlNode::Ptr>> lenient = ParseLeniently(text);
  if (!lenient.ok()) return standard;
  if (warning != nullptr)
    *warning = absl::StrCat(standard.status().message(), "; common parsers accept this, and YAML 1.2 does not");
  return lenient;
}

}  // namespace keel::document
