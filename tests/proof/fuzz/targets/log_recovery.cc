// Input: records, each a byte of kRepairs flags followed by a segment file (storage/README.md). The files are numbered
// consecutively, from the sequence number in the first file's header.

#include "base/bytes.h"
#include "base/check.h"
#include "base/crc32c.h"
#include "raft/core.h"
#include "server/member/reconcile.h"
#include "storage/log/raft_log.h"
#include "storage/log/record.h"
#include "storage/log/segment.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"
#include "tests/proof/sim/disk.h"

namespace keel::fuzz {
namespace log_target {

using raft::Index;
using raft::Term;
using storage::RaftLog;

constexpr char kDir[] = "/log";
constexpr uint8_t kRepairsChecksums = 1;
// With this bit, Repair() also fixes the segment's sequence and, in each record, the start offset of its write batch.
constexpr uint8_t kRepairsPlaces = 2;

// Recomputes the checksums in `file`. `chain` carries the checksum of the last complete write from file to file.
void Repair(uint64_t sequence, bool repairs_places, uint32_t* chain, std::string* file) {
  const std::string_view bytes = *file;
  if (bytes.size() < storage::kSegmentHeaderBytes) return;
  if (repairs_places) Overwrite64(file, 16, sequence);
  const bool resets = (bytes[12] & 1) != 0;
  Overwrite32(file, 40, resets ? 0 : *chain);
  uint32_t previous = Crc32c(bytes.substr(0, 44));
  Overwrite32(file, 44, previous);
  size_t write_begin = storage::kSegmentHeaderBytes;
  for (size_t at = write_begin; at + storage::kRecordHeaderBytes <= bytes.size() && bytes[at + 16] != 0;) {
    const size_t length = ReadLittleEndian32(bytes.data() + at + 8);
    if (at + storage::kRecordHeaderBytes + length > bytes.size()) return;
    if (repairs_places) Overwrite32(file, at + 12, static_cast<uint32_t>(write_begin / storage::kRecordAlignment));
    Overwrite32(file, at + 4, previous);
    previous =
        ExtendCrc32c(storage::RecordSeed(sequence), bytes.substr(at + 4, storage::kRecordHeaderBytes - 4 + length));
    Overwrite32(file, at, previous);
    const bool ends_write = (bytes[at + 18] & 1) != 0;
    at += storage::EncodedRecordBytes(length);
    if (!ends_write) continue;
    write_begin = at;
    *chain = previous;
  }
}

void WriteSegments(std::string_view input, storage::Disk* disk) {
  KEEL_CHECK_OK(disk->CreateDir(kDir));
  // Use only the low byte of the first header's sequence number, because real sequence numbers are small.
  uint64_t sequence = input.size() > 17 ? static_cast<uint8_t>(input[17]) : 1;
  uint32_t chain = 0;
  for (const std::string& record : SplitRecords(input)) {
    std::string_view rest = record;
    const uint8_t repairs = TakeByte(&rest);
    std::string bytes(rest);
    if ((repairs & kRepairsChecksums) != 0) Repair(sequence, (repairs & kRepairsPlaces) != 0, &chain, &bytes);
    const auto file = disk->Create(std::string(kDir) + "/" + storage::SegmentName(sequence++));
    KEEL_CHECK_OK(file);
    KEEL_CHECK_OK((*file)->Write(0, bytes));
  }
}

absl::StatusOr<std::unique_ptr<RaftLog>> OpenLog(storage::Disk* disk) {
  return RaftLog::Open({.dir = kDir,
                        .segment_bytes = 384,
                        .hasty_segment_bytes = 384,
                        .spare_segments = 0,
                        .spare_work = storage::SpareWork::kByCaller,
                        .disk = disk});
}

// Returns all recovered entries, and checks that each is readable and has the term that recovery reported.
std::vector<raft::Entry> ReadAll(const RaftLog& log) {
  const RaftLog::Recovered& found = log.recovered();
  KEEL_CHECK_LE(found.hard_state.commit, found.last);
  const auto entries = log.Read(found.start.index + 1, found.last, SIZE_MAX);
  KEEL_CHECK_OK(entries);
  raft::EntryId expected = found.start;
  auto run = found.term_runs.begin();
  for (const raft::Entry& entry : *entries) {
    ++expected.index;
    if (run != found.term_runs.end() && run->first == expected.index) expected.term = (run++)->term;
    KEEL_CHECK_EQ(entry.id, expected);
  }
  KEEL_CHECK(expected.index == found.last && run == found.term_runs.end());
  return *entries;
}

// Checks that a Raft core can start from the recovered log, unless the start is refused as data loss.
void CheckStart(const RaftLog::Recovered& found) {
  const auto start = server::Reconcile(found, {.index = found.start.index.value(), .term = found.start.term.value()},
                                       {.voters = {raft::MemberId(1)}});
  KEEL_CHECK(start.ok() || absl::IsDataLoss(start.status())) << start.status();
  if (!start.ok()) return;
  raft::Core core({.id = raft::MemberId(1)}, start->initial);
  core.Campaign();
  while (core.HasReady()) core.TakeReady();
}

bool Run(std::string_view input) {
  sim::Ledger ledger;
  sim::SimDisk disk(1, &ledger);
  WriteSegments(input, &disk);
  auto log = OpenLog(&disk);
  if (!log.ok()) {
    KEEL_CHECK(absl::IsDataLoss(log.status()) || absl::IsFailedPrecondition(log.status())) << log.status();
    return false;
  }
  const RaftLog::Recovered found = (*log)->recovered();
  std::vector<raft::Entry> entries = ReadAll(**log);
  CheckStart(found);

  // Append an entry and reopen the log, which must then hold the recovered entries and the new one.
  const Term term = entries.empty() ? found.start.term : entries.back().id.term;
  entries.push_back({.id = {term, found.last + 1}, .type = raft::EntryType::kCommand, .payload = raft::Payload("new")});
  KEEL_CHECK_OK((*log)->Append({.entries = {entries.back()}}));
  log->reset();
  log = OpenLog(&disk);
  KEEL_CHECK_OK(log);
  KEEL_CHECK(ReadAll(**log) == entries && (*log)->recovered().hard_state == found.hard_state);
  return true;
}

void Append(RaftLog* log, uint64_t term, uint64_t first, uint64_t last) {
  raft::StableBatch batch{.hard_state = raft::HardState{.term = Term(term), .commit = Index(first / 2)}};
  for (uint64_t index = first; index <= last; ++index) {
    batch.entries.push_back(
        {.id = {Term(term), Index(index)}, .type = raft::EntryType::kCommand, .payload = raft::Payload("put")});
    if (index % 4 != 0) continue;
    batch.entries.back().type = raft::EntryType::kMembership;
    batch.entries.back().payload =
        raft::EncodeMembershipEntry({.voters = {raft::MemberId(1), raft::MemberId(index)}}, "");
  }
  KEEL_CHECK_OK(log->Append(batch));
}

std::vector<std::string> Seeds() {
  sim::Ledger ledger;
  sim::SimDisk disk(1, &ledger);
  std::vector<std::string> seeds;
  const auto add_seeds = [&] {
    const auto names = disk.List(kDir);
    KEEL_CHECK_OK(names);
    for (const int repairs : {0, +kRepairsChecksums, kRepairsChecksums | kRepairsPlaces}) {
      std::vector<std::string> files;
      for (const std::string& name : *names) {
        if (!storage::SequenceOfName(name).has_value()) continue;
        files.push_back(WithByte(repairs, *storage::ReadWhole(**disk.Open(std::string(kDir) + "/" + name))));
      }
      seeds.push_back(JoinRecords(files));
    }
  };
  const auto opened = OpenLog(&disk);
  KEEL_CHECK_OK(opened);
  RaftLog* const log = opened->get();
  Append(log, 1, 1, 2);
  Append(log, 1, 3, 4);
  add_seeds();
  Append(log, 2, 5, 8);
  Append(log, 3, 7, 10);  // Replaces entries of the segment before.
  Append(log, 3, 11, 12);
  add_seeds();
  KEEL_CHECK_OK(log->TruncatePrefix(Index(4)));
  add_seeds();
  KEEL_CHECK_OK(log->ResetTo({Term(4), Index(20)}));
  Append(log, 5, 21, 22);
  add_seeds();
  return seeds;
}

}  // namespace log_target

Target LogRecoveryTarget() { return {"log_recovery", &log_target::Seeds, &log_target::Run}; }

}  // namespace keel::fuzz
