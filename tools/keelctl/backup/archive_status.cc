#include "tools/keelctl/backup/archive_status.h"

#include <optional>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "server/upkeep/archive/branches.h"
#include "server/upkeep/archive/file_facts.h"
#include "tools/keelctl/json_line.h"
#include "tools/keelctl/text.h"

namespace keel::ctl {
namespace {

namespace archive = server::archive;

struct ArchiveGap {
  std::optional<archive::Moment> after;  // The gap's start, or nullopt if the archive has no base snapshot.
  std::optional<archive::Moment> until;  // The gap's end, or nullopt if no base snapshot follows it.
};

struct HistorySummary {
  std::vector<archive::Window> windows;
  std::vector<ArchiveGap> gaps;  // gaps[i] is the unrestorable span after the restorable windows[i].
  std::vector<const archive::ArchiveFile*> unusable;
  int64_t bases = 0;
  int64_t pieces = 0;
  int64_t bytes = 0;
  int64_t encrypted = 0;
  int64_t authenticated = 0;
};

HistorySummary Summarize(const archive::Catalog& catalog, const archive::History& history) {
  const archive::Coverage coverage = archive::CoverageOf(history);
  HistorySummary summary{.windows = coverage.windows};
  for (size_t i = 1; i < coverage.windows.size(); ++i) {
    summary.gaps.push_back({coverage.windows[i - 1].to, coverage.windows[i].from});
  }
  if (coverage.has_unreachable_end) {
    summary.gaps.push_back({coverage.windows.empty() ? std::nullopt : std::optional(coverage.windows.back().to)});
  }
  for (const archive::ArchiveFile& file : history.files) {
    if (!file.is_usable()) {
      summary.unusable.push_back(&file);
      continue;
    }
    ++(file.is_base() ? summary.bases : summary.pieces);
    summary.bytes += static_cast<int64_t>(file.header.body_bytes);
    if (!file.header.is_encrypted) continue;
    ++summary.encrypted;
    if (catalog.has_identities && file.checked == archive::Checked::kContents) ++summary.authenticated;
  }
  return summary;
}

std::string CountOf(int64_t count, const char* noun) { return absl::StrCat(count, " ", noun, count == 1 ? "" : "s"); }

const char* ProblemName(const archive::ArchiveFile& file) {
  if (file.is_cold()) return "cold";
  if (file.is_forbidden()) return "denied";
  return absl::IsUnimplemented(file.problem) ? "newer" : "damaged";
}

std::string GapText(const ArchiveGap& gap) {
  if (!gap.after.has_value()) return "no intact base snapshot, so nothing can be restored";
  return absl::StrCat("after ", archive::MomentText(*gap.after),
                      gap.until.has_value() ? absl::StrCat(" until ", archive::MomentText(*gap.until))
                                            : "; later files cannot be used before the next base snapshot");
}

nlohmann::ordered_json MomentJson(const std::optional<archive::Moment>& moment) {
  if (!moment.has_value()) return nullptr;
  return {{"time", archive::TimeText(moment->time)}, {"revision", moment->position.revision}};
}

bool IsRival(const archive::History& history, const archive::Catalog& catalog) {
  const auto is_this_rival = [&](const archive::Branch& branch) { return branch.id == history.id && branch.is_rival; };
  return std::ranges::any_of(catalog.histories,
                             [&](const auto& each) { return std::ranges::any_of(each.branches, is_this_rival); });
}

// A cluster that has begun after all sides have ended was restored from one of them, or has replaced them.
bool HasOpenContest(const archive::Catalog& catalog) {
  absl::Time ended = absl::InfinitePast();
  absl::Time began = absl::InfinitePast();
  for (const archive::History& history : catalog.histories) {
    const archive::FileList files = UsableFilesOf(history);
    if (files.empty()) continue;
    const auto [first, last] = std::ranges::minmax(files, {}, archive::EndTime);
    if (history.is_contested() || IsRival(history, catalog)) {
      ended = std::max(ended, EndTime(last));
    } else if (!history.is_abandoned) {
      began = std::max(began, EndTime(first));
    }
  }
  return ended > began;
}

std::string RemarkOn(const archive::History& history, const archive::Catalog& catalog) {
  if (IsRival(history, catalog)) return "; one of two contested sides";
  if (history.is_caught_up_with) return "; abandoned by a member that was set back; the cluster has these writes";
  if (history.is_abandoned) return "; abandoned, because the cluster has gone on from an earlier state";
  if (history.is_contested())
    return "; the other contested side, which needs --history " + archive::IdText(history.contested_id);
  const auto is_lost = [&catalog](const archive::Branch& branch) { return branch.awaits_consent(catalog.losses); };
  if (std::ranges::none_of(history.branches, is_lost)) return "";
  return "; it has lost writes, so it needs --history " + archive::IdText(IdOfKeptBranch(history));
}

}  // namespace

std::string ArchiveStatusText(const archive::Catalog& catalog) {
  std::string out;
  for (const archive::History& history : catalog.histories) {
    const HistorySummary summary = Summarize(catalog, history);
    absl::StrAppend(&out, "history ", archive::IdText(history.id), " of cluster ", archive::IdText(history.cluster_id),
                    RemarkOn(history, catalog), "\n  members  ", absl::StrJoin(archive::MemberNames(history), ", "),
                    "\n  files    ", CountOf(summary.bases, "base"), ", ", CountOf(summary.pieces, "piece"), ", ",
                    HumanSize(summary.bytes), "\n");
    if (summary.encrypted > 0 || catalog.has_identities) {
      absl::StrAppend(&out, "  secrecy  ", summary.encrypted, " encrypted, ",
                      summary.bases + summary.pieces - summary.encrypted, " plain",
                      summary.authenticated < summary.encrypted
                          ? "; not authenticated, which needs --identity and no --quick\n"
                          : "\n");
    }
    for (size_t i = 0; i < summary.windows.size() || i < summary.gaps.size(); ++i) {
      if (i < summary.windows.size()) {
        absl::StrAppend(&out, "  window   ", archive::MomentText(summary.windows[i].from), " to ",
                        archive::MomentText(summary.windows[i].to), "\n");
      }
      if (i < summary.gaps.size()) absl::StrAppend(&out, "  gap      ", GapText(summary.gaps[i]), "\n");
    }
    for (const archive::ArchiveFile* file : summary.unusable) {
      absl::StrAppend(&out, absl::StrFormat("  %-9s", ProblemName(*file)), file->name.ToString(), ": ",
                      file->problem.message(), "\n");
    }
  }
  for (const archive::LossNote& note : OpenLosses(catalog.losses))
    absl::StrAppend(&out, "held: ", LossText(note), "\n");
  if (catalog.other_files > 0) {
    absl::StrAppend(&out, "ignored: ", CountOf(static_cast<int64_t>(catalog.other_files), "file"),
                    " not named like a base or a piece\n");
  }
  return out;
}

std::string ArchiveStatusJson(const archive::Catalog& catalog) {
  using Json = nlohmann::ordered_json;
  Json histories = Json::array();
  for (const archive::History& history : catalog.histories) {
    const HistorySummary summary = Summarize(catalog, history);
    Json& out = histories.emplace_back();
    out["id"] = archive::IdText(history.id);
    out["cluster_id"] = archive::IdText(history.cluster_id);
    if (IsRival(history, catalog)) {
      out["contested_id"] = archive::IdText(history.id);
    } else if (history.is_abandoned) {
      out["abandoned"] = true;
    }
    if (history.is_contested()) out["contested_id"] = archive::IdText(history.contested_id);
    out["members"] = archive::MemberNames(history);
    out["bases"] = summary.bases;
    out["pieces"] = summary.pieces;
    out["bytes"] = summary.bytes;
    if (summary.encrypted > 0 || catalog.has_identities) {
      out["encrypted"] = summary.encrypted;
      out["authenticated"] = summary.authenticated;
    }
    for (const char* list : {"windows", "gaps", "damaged", "newer"}) out[list] = Json::array();
    for (const archive::Window& window : summary.windows) {
      out["windows"].push_back({{"from", MomentJson(window.from)}, {"to", MomentJson(window.to)}});
    }
    for (const ArchiveGap& gap : summary.gaps) {
      out["gaps"].push_back({{"after", MomentJson(gap.after)}, {"until", MomentJson(gap.until)}});
    }
    for (const archive::ArchiveFile* file : summary.unusable) {
      out[ProblemName(*file)].push_back(
          {{"file", file->name.ToString()}, {"error", std::string(file->problem.message())}});
    }
  }
  Json status = {{"histories", histories}, {"ignored_files", catalog.other_files}};
  for (const archive::LossNote& note : OpenLosses(catalog.losses)) {
    status["held"].push_back({{"cluster_id", archive::IdText(note.cluster_id)},
                              {"revision", note.revision},
                              {"archived_by", archive::TimeText(note.archived_by)}});
  }
  return JsonLine(status);
}

std::string ArchiveProblems(const archive::Catalog& catalog) {
  if (catalog.histories.empty()) return "no base and no piece";
  int64_t gaps = 0;
  int64_t unusable = 0;
  for (const archive::History& history : catalog.histories) {
    if (history.is_abandoned) continue;
    const HistorySummary summary = Summarize(catalog, history);
    gaps += static_cast<int64_t>(summary.gaps.size());
    unusable += static_cast<int64_t>(summary.unusable.size());
  }
  std::vector<std::string> problems;
  if (HasOpenContest(catalog)) problems.emplace_back("two contested sides");
  if (gaps > 0) problems.push_back(CountOf(gaps, "gap"));
  if (unusable > 0) problems.push_back(absl::StrCat(CountOf(unusable, "file"), " that cannot be used"));
  return absl::StrJoin(problems, " and ");
}

}  // namespace keel::ctl
