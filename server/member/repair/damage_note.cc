#include "server/member/repair/damage_note.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <system_error>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/crc32c.h"
#include "base/log.h"
#include "base/status_macros.h"
#include "storage/data_files.h"
#include "storage/member_disk.h"

namespace keel::server {
namespace {

constexpr std::array<const char*, 4> kNoteKinds = {"abstaining", "replace-state", "halted", "forgotten"};

std::string NotePath(const std::string& data_dir) { return data_dir + "/" + storage::kDamageName; }

}  // namespace

std::string DamageNote::Token(uint64_t directory_id) const {
  return absl::StrFormat("loss-%08x", Crc32c(absl::StrCat(directory_id, " ", start, " ", what)));
}

bool IsAbsence(absl::string_view damage) {
  return storage::IsDeviceError(absl::DataLossError(damage)) || absl::StrContains(damage, "No such file") ||
         absl::StrContains(damage, " is missing");
}

bool MayBeOver(absl::string_view damage) {
  return IsAbsence(damage) || absl::StrContains(damage, "/CURRENT ") ||
         absl::StrContains(damage, "block checksum mismatch");
}

absl::StatusOr<std::optional<DamageNote>> ReadDamageNote(const std::string& data_dir) {
  const absl::StatusOr<std::string> text = storage::ReadWhole(storage::Disk::Real(), NotePath(data_dir));
  if (absl::IsNotFound(text.status())) return std::nullopt;
  KEEL_RETURN_IF_ERROR(text.status());
  const std::vector<std::string> lines = absl::StrSplit(absl::StripSuffix(*text, "\n"), absl::MaxSplits('\n', 2));
  const auto* const kind = std::find(kNoteKinds.begin(), kNoteKinds.end(), lines[0]);
  uint64_t start = 0;
  if (lines.size() != 3 || kind == kNoteKinds.end() || !absl::SimpleAtoi(lines[1], &start)) return std::nullopt;
  return DamageNote{.kind = static_cast<DamageNote::Kind>(kind - kNoteKinds.begin()), .start = start, .what = lines[2]};
}

absl::Status WriteDamageNote(storage::DataDir& dir, const DamageNote& note) {
  return storage::ReplaceFile(
      dir.disk(), NotePath(dir.path()),
      absl::StrCat(kNoteKinds.at(static_cast<size_t>(note.kind)), "\n", note.start, "\n", note.what, "\n"));
}

absl::Status NoteForgotten(storage::DataDir& dir, JoinFile& join_file, std::string what) {
  KEEL_RETURN_IF_ERROR(join_file.Update([](joining::Record& record) { record.set_is_outdated(true); }));
  const uint64_t start = dir.identity().value_or(storage::MemberIdentity()).starts;
  return WriteDamageNote(dir, {.kind = DamageNote::Kind::kForgotten, .start = start, .what = std::move(what)});
}

bool IsAboutOtherCopy(const DamageNote& note, uint64_t starts, const joining::Record& record) {
  // Versions before 0.4 note no start, and a damaged record shows nothing.
  return note.start != 0 && (note.start != starts || (record.started_at() != 0 && !record.is_outdated()));
}

absl::Status RemoveDamageNote(const std::string& data_dir) {
  return storage::RemoveFile(storage::Disk::Real(), NotePath(data_dir));
}

void LogRepair(const std::string& data_dir, const std::string& damage) {
  KEEL_LOG_WARN("this member has been repaired from its peers; check its disk, then remove the files named damaged-*",
                {{"damage", damage}, {"set-aside-bytes", SetAsideBytes(data_dir)}});
}

uint64_t SetAsideBytes(const std::string& data_dir) {
  uint64_t bytes = 0;
  const auto add = [&bytes](const std::filesystem::path& path) {
    std::error_code error;
    const uint64_t size = std::filesystem::file_size(path, error);
    if (!error) bytes += size;
  };
  for (const std::string& dir : {data_dir, data_dir + "/log", data_dir + "/state"}) {
    for (const std::string& name : storage::Disk::Real().List(dir).value_or(std::vector<std::string>())) {
      if (!name.starts_with(storage::kSetAsidePrefix)) continue;
      const std::filesystem::path path = std::filesystem::path(dir) / name;
      add(path);
      std::error_code error;
      for (std::filesystem::recursive_directory_iterator it(path, error), end; !error && it != end;
           it.increment(error)) {
        add(it->path());
      }
    }
  }
  return bytes;
}

}  // namespace keel::server
