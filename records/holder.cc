#include "records/holder.h"

#include "absl/strings/str_cat.h"
#include "records/json_members.h"

namespace keel::records {
namespace {

// This start tells a record from an election's proposal, and carries the number of the format.
constexpr char kHolderRecordStart[] = R"({"keel_holder":1,)";
constexpr size_t kHolderRecordBytesMax = 16384;

}  // namespace

std::string EncodeHolder(const Holder& holder) {
  return absl::StrCat(kHolderRecordStart, R"("host":)", DumpRecord(holder.host), R"(,"pid":)", holder.pid,
                      R"(,"program":)", DumpRecord(holder.program), R"(,"user":)", DumpRecord(holder.user),
                      R"(,"note":)", DumpRecord(holder.note), "}");
}

std::optional<Holder> DecodeHolder(std::string_view value) {
  if (!value.starts_with(kHolderRecordStart) || value.size() > kHolderRecordBytesMax) return std::nullopt;
  const nlohmann::json record = ParseJsonRecord(value);
  if (record.is_null()) return std::nullopt;
  const nlohmann::json& pid = MemberOf(record, "pid");
  return Holder{.host = TextOf(record, "host"),
                .pid = pid.is_number_integer() ? pid.get<int64_t>() : 0,
                .program = TextOf(record, "program"),
                .user = TextOf(record, "user"),
                .note = TextOf(record, "note")};
}

}  // namespace keel::records
