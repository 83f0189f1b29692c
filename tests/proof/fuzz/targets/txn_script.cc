// Input: what `keelctl txn` reads.

#include "tools/keelctl/txn_script.h"

#include <sstream>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "tests/proof/fuzz/target.h"
#include "tools/keelctl/text.h"

namespace keel::fuzz {
namespace txn_script_target {

using ctl::GoQuote;

std::string Write(const Compare& compare) {
  constexpr const char* kTargets[] = {"version", "create", "mod", "value", "lease"};
  constexpr const char* kRelations[] = {"=", ">", "<", "!="};
  std::string operand = absl::StrCat(compare.number);
  if (compare.target == Compare::Target::kValue) operand = compare.value;
  if (compare.target == Compare::Target::kLease) operand = absl::StrCat(absl::Hex(compare.number));
  return absl::StrCat(kTargets[static_cast<int>(compare.target)], "(", GoQuote(compare.key), ") ",
                      kRelations[static_cast<int>(compare.relation)], " ", GoQuote(operand));
}

const char* FlagIf(bool is_set, const char* flag) { return is_set ? flag : ""; }

template <typename Operation>
std::string WriteInterval(const Operation& op) {
  return absl::StrCat(FlagIf(op.options.prefix, " --prefix"), FlagIf(op.options.from_key, " --from-key"), " -- ",
                      GoQuote(op.key), " ", GoQuote(op.options.range_end));
}

std::string Write(const Op& op) {
  if (const PutOp* put = op.put()) {
    return absl::StrCat("put --lease=", absl::Hex(put->options.lease), FlagIf(put->options.prev_kv, " --prev-kv"),
                        FlagIf(put->options.ignore_lease, " --ignore-lease"),
                        FlagIf(put->options.ignore_value, " --ignore-value"), " -- ", GoQuote(put->key), " ",
                        put->options.ignore_value ? "" : GoQuote(put->value));
  }
  if (const GetOp* get = op.get()) {
    return absl::StrCat("get --limit=", get->options.limit, " --rev=", get->options.revision,
                        FlagIf(get->options.keys_only, " --keys-only"), WriteInterval(*get));
  }
  return absl::StrCat("del", FlagIf(op.del()->options.prev_kv, " --prev-kv"), WriteInterval(*op.del()));
}

std::string Write(const Txn& txn) {
  std::string script;
  for (const Compare& compare : txn.compares()) script += Write(compare) + "\n";
  for (const std::vector<Op>* branch : {&txn.then_ops(), &txn.else_ops()}) {
    script += "\n";
    for (const Op& op : *branch) script += Write(op) + "\n";
  }
  return script + "\n";
}

absl::StatusOr<Txn> Read(std::string_view script) {
  std::istringstream stream{std::string(script)};
  ctl::TypedLines lines(stream);
  return ctl::ReadTxn(lines, {});
}

void CheckRoundTrip(const Txn& txn) {
  const std::string script = Write(txn);
  const absl::StatusOr<Txn> again = Read(script);
  KEEL_CHECK(again.ok() && Write(*again) == script) << again.status() << "\n" << script;
}

bool Run(std::string_view input) {
  const absl::StatusOr<Txn> txn = Read(input);
  if (txn.ok()) {
    CheckRoundTrip(*txn);
    return true;
  }
  KEEL_CHECK(!txn.status().message().empty());
  // Even an invalid script must survive a round trip as a quoted key or value.
  const std::string_view key = input.substr(0, input.find(' '));
  CheckRoundTrip(Txn().If(ValueOf(key) == input).Then(Put(key, input)));
  return false;
}

std::vector<std::string> Seeds() {
  const Txn lock = Txn()
                       .If(CreateRevisionOf("a(\")\n") == 0, LeaseOf("a") != 0x1f)
                       .Then(Put("a", "\xff\u00e4").WithLease(7))
                       .Else(Get("a", {.prefix = true}), Delete("a", {.range_end = "b"}));
  const std::string typed =
      "ver(`a`) > \"-1\"\r\nval(\"\\x00\\101\\U0001F600\") < `z`\r\n\r\nput a 'b c' --prev-kv\r\n\r\n"
      "get a --from-key --order DESCEND --sort-by=value --consistency=s --min-mod-rev 3 --count-only\r\n";
  std::string utf16 = "\xff\xfe";
  for (const char c : std::string_view("m(\"a\") = \"2\"\n\ndel a")) utf16.append({c, '\0'});
  return {Write(lock), typed, utf16, "\xef\xbb\xbf\rput [a,b] --ignore-value\r\rdel -- -a ++"};
}

}  // namespace txn_script_target

Target TxnScriptTarget() { return {"txn_script", &txn_script_target::Seeds, &txn_script_target::Run}; }

}  // namespace keel::fuzz
