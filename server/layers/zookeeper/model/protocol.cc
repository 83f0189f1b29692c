#include "server/layers/zookeeper/model/protocol.h"

#include <algorithm>
#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "base/string_view.h"
#include "base/utf8.h"

namespace keel::server::zookeeper {
namespace {

// Returns nullopt for a type that is not about one path.
std::optional<bool> ReadBody(JuteReader& in, Operation& op) {
  switch (op.type) {
    case Op::kCreate:
    case Op::kCreate2:
    case Op::kCreateContainer:
      return in.Read(op.path, op.data, op.acl, op.mode);
    case Op::kCreateTtl:
      return in.Read(op.path, op.data, op.acl, op.mode, op.ttl_millis);
    case Op::kDelete:
    case Op::kCheck:
      return in.Read(op.path, op.version);
    case Op::kSetData:
      return in.Read(op.path, op.data, op.version);
    case Op::kSetAcl:
      return in.Read(op.path, op.acl, op.version);
    case Op::kExists:
    case Op::kGetData:
    case Op::kGetChildren:
    case Op::kGetChildren2:
      return in.Read(op.path, op.watches);
    case Op::kGetAcl:
    case Op::kSync:
    case Op::kGetEphemerals:
    case Op::kGetAllChildrenNumber:
      return in.Read(op.path);
    case Op::kAddWatch:
    case Op::kCheckWatches:
    case Op::kRemoveWatches:
      return in.Read(op.path, op.mode);
    default:
      return std::nullopt;
  }
}

bool MayContain(Op list, Op type) {
  if (list == Op::kMultiRead) return type == Op::kGetData || type == Op::kGetChildren;
  return IsCreate(type) || type == Op::kDelete || type == Op::kSetData || type == Op::kCheck;
}

Error ReadList(JuteReader& in, Request* request) {
  constexpr int32_t kContainerFlags = 4, kFlagsMax = 6;
  while (true) {
    Operation op;
    bool is_end = false;
    int32_t unused = 0;
    if (!in.Read(op.type, is_end, unused)) return Error::kMarshalling;
    if (is_end) return Error::kOk;
    if (!MayContain(request->type, op.type) || ReadBody(in, op) != true || op.mode < 0 || op.mode > kFlagsMax)
      return Error::kMarshalling;
    // The flags make a container in a list, whereas the type does in a single request.
    if (op.mode == kContainerFlags) op.type = Op::kCreateContainer;
    request->operations.push_back(std::move(op));
  }
}

// ZooKeeper forbids U+0000-001F, 007F-009F, D800-F8FF and FFF0-FFFF in UTF-16, and so all that needs surrogates.
bool BeginsWithForbidden(std::string_view utf8) {
  const auto is_within = [utf8](std::string_view first, std::string_view end) { return first <= utf8 && utf8 < end; };
  return utf8 < " " || utf8[0] == '\x7f' || is_within("\xc2\x80", "\xc2\xa0") || is_within("\xed\xa0", "\xef\xa4") ||
         utf8 >= "\xef\xbf\xb0";
}

}  // namespace

bool IsCreate(Op type) {
  return type == Op::kCreate || type == Op::kCreate2 || type == Op::kCreateContainer || type == Op::kCreateTtl;
}

bool IsWrite(Op type) {
  return IsCreate(type) || type == Op::kDelete || type == Op::kSetData || type == Op::kSetAcl || type == Op::kMulti;
}

Error ParseRequest(std::string_view bytes, Request* request) {
  JuteReader in(bytes);
  if (!in.Read(request->type)) return Error::kMarshalling;
  if (request->type == Op::kMulti || request->type == Op::kMultiRead) return ReadList(in, request);
  const std::optional<bool> is_whole = ReadBody(in, request->operations.emplace_back(Operation{request->type}));
  if (!is_whole.has_value() || request->type == Op::kCheck) return Error::kUnimplemented;
  return *is_whole ? Error::kOk : Error::kMarshalling;
}

int64_t SequenceOf(std::string_view name) {
  if (name.size() < kSequenceDigits) return -1;
  const std::string_view digits = name.substr(name.size() - kSequenceDigits);
  int64_t number = 0;
  return std::ranges::all_of(digits, absl::ascii_isdigit) && absl::SimpleAtoi(ToAbsl(digits), &number) ? number : -1;
}

bool IsValidPath(std::string_view path) {
  if (path == "/") return true;
  if (!path.starts_with('/') || !IsUtf8(path)) return false;
  for (const absl::string_view name : absl::StrSplit(ToAbsl(path.substr(1)), '/')) {
    if (name.empty() || name == "." || name == "..") return false;
  }
  while (!path.empty() && !BeginsWithForbidden(path)) path.remove_prefix(1);
  return path.empty();
}

std::string ParentOf(std::string_view path) {
  return std::string(path.substr(0, std::max<size_t>(1, path.rfind('/'))));
}

}  // namespace keel::server::zookeeper
