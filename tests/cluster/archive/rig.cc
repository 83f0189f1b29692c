#include "tests/cluster/archive/rig.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "raft/membership.h"
#include "storage/state/auth_book.h"

namespace keel::server::archive {
namespace {

template <typename T>
T ValueOf(absl::StatusOr<T> result) {
  KEEL_CHECK_OK(result);
  return *std::move(result);
}

World::State StateOf(const storage::StateStore& store) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(std::string(1, '\0'));
  etcdserverpb::RangeResponse response;
  KEEL_CHECK_OK(store.View().Range(request, &response));
  World::State state{.position = PositionOf(store)};
  for (const mvccpb::KeyValue& kv : response.kvs()) {
    absl::StrAppend(&state.contents, kv.key(), "=", kv.value().substr(0, 20), " mod ", kv.mod_revision(), " lease ",
                    kv.lease(), "\n");
  }
  for (const storage::LeaseRecord& lease : store.Leases())
    absl::StrAppend(&state.contents, "lease ", lease.id.value(), "\n");
  absl::StrAppend(&state.contents, store.auth()->UserNames().size(), " users, compacted at ",
                  store.compact_revision().value());
  return state;
}

}  // namespace

command::Command PutOf(const std::string& key, const std::string& value, int64_t lease) {
  command::Command command;
  command.mutable_put()->set_key(key);
  command.mutable_put()->set_value(value);
  command.mutable_put()->set_lease(lease);
  return command;
}

command::Command DeleteOf(const std::string& key, const std::string& range_end) {
  command::Command command;
  command.mutable_delete_range()->set_key(key);
  command.mutable_delete_range()->set_range_end(range_end);
  return command;
}

class ArchiveDisk::File final : public storage::DiskFile {
 public:
  File(ArchiveDisk* disk, std::string path, std::unique_ptr<storage::DiskFile> real)
      : disk_(*disk), path_(std::move(path)), real_(std::move(real)) {}

  absl::Status Write(uint64_t offset, std::string_view bytes) override {
    if (disk_.is_dead()) return Killed();
    const bool is_full = !disk_.full_dir.empty() && path_.starts_with(disk_.full_dir);
    absl::Status allowed = is_full ? storage::ErrnoStatus(ENOSPC, "write " + path_) : disk_.Change();
    KEEL_RETURN_IF_ERROR(real_->Write(offset, allowed.ok() ? bytes : bytes.substr(0, bytes.size() / 2)));
    return allowed;
  }
  absl::Status Sync() override { return disk_.is_dead() ? Killed() : absl::OkStatus(); }
  absl::StatusOr<size_t> Read(uint64_t offset, size_t n, char* out) const override {
    return real_->Read(offset, n, out);
  }
  absl::StatusOr<uint64_t> Size() const override { return real_->Size(); }

 private:
  ArchiveDisk& disk_;
  const std::string path_;
  const std::unique_ptr<storage::DiskFile> real_;
};

absl::Status ArchiveDisk::CreateDir(const std::string& path) { return is_dead() ? Killed() : Real().CreateDir(path); }

absl::StatusOr<std::unique_ptr<storage::DiskFile>> ArchiveDisk::Create(const std::string& path) {
  if (is_dead()) return Killed();
  KEEL_ASSIGN_OR_RETURN(auto file, Real().Create(path));
  return std::make_unique<File>(this, path, std::move(file));
}

absl::Status ArchiveDisk::Rename(const std::string& from, const std::string& to) {
  if (!other_file_system.empty() && to.starts_with(other_file_system) && !from.starts_with(other_file_system)) {
    return storage::ErrnoStatus(EXDEV, "rename " + from);
  }
  KEEL_RETURN_IF_ERROR(Change());
  return Real().Rename(from, to);
}

absl::Status ArchiveDisk::Remove(const std::string& path) {
  if (std::filesystem::exists(path)) KEEL_RETURN_IF_ERROR(Change());
  return Real().Remove(path);
}

Replica::Replica(const std::string& dir, int64_t quota_bytes) {
  KEEL_CHECK_OK(storage::CreateDirs(dir));
  store = ValueOf(storage::StateStore::Open({.dir = dir + "/state"}));
  if (!store->bootstrapped()) {
    KEEL_CHECK_OK(store->Bootstrap({.cluster_id = World::kClusterId, .members = {{.id = 1}, {.id = 2}, {.id = 3}}}));
  }
  proposer = Proposer::Create({}, 1, &Clock::Real());
  watch = WatchHub::Create({}, store.get(), &Clock::Real());
  leases = LeaseKeeper::Create({}, raft::MemberId(1), &Clock::Real(), store.get());
  applier = Applier::Create({.incoming_dir = dir, .quota_bytes = quota_bytes}, store.get(), proposer.get(), watch.get(),
                            leases.get());
}

World::World() : reference_(dir / "reference", 0) { states[1] = StateOf(*reference_.store); }

uint64_t World::Commit(const command::Command& command) {
  return Add(raft::EntryType::kCommand, command.SerializeAsString());
}

void World::NewTerm() {
  ++term;
  Add(raft::EntryType::kNoop, "");
}

void World::RemoveThirdMember() {
  const raft::Payload payload = raft::EncodeMembershipEntry({.voters = {raft::MemberId(1), raft::MemberId(2)}}, "");
  Add(raft::EntryType::kMembership, std::string(payload.view()));
}

uint64_t World::Add(raft::EntryType type, std::string payload) {
  entries.push_back({.id = {raft::Term(term), raft::Index(last_index() + 1)},
                     .type = type,
                     .payload = raft::Payload(std::move(payload))});
  KEEL_CHECK_OK(reference_.applier->Apply(std::span(&entries.back(), 1)));
  states[last_index()] = StateOf(*reference_.store);
  return last_index();
}

TestMember::TestMember(World* world, uint64_t id, uint64_t directory_id) : world_(*world), id_(id) {
  options.dir = world->dir / "archive";
  options.cluster_id = World::kClusterId;
  options.directory_id = directory_id;
  options.member_name = absl::StrCat("n", id);
  options.data_dir = world->dir / absl::StrCat("member ", directory_id);
  options.scratch_dir = options.data_dir + "/scratch";
  options.read_index = [this](const std::function<void(bool)>& done) { done(has_caught_up()); };
  options.clock = &world->clock;
  options.time_of_day = [this] { return world_.time_of_day() + clock_error; };
  options.disk = &disk;
}

void TestMember::Start() {
  replica = std::make_unique<Replica>(options.data_dir, quota_bytes);
  log = ValueOf(storage::RaftLog::Open({.dir = options.data_dir + "/log",
                                        .segment_bytes = 16 << 10,
                                        .hasty_segment_bytes = 16 << 10,
                                        .spare_work = storage::SpareWork::kByCaller}));
  if (log->last_index() == raft::Index(0)) KEEL_CHECK_OK(log->ResetTo({raft::Term(1), raft::Index(1)}));
  std::filesystem::remove_all(options.data_dir + "/at-start");
  KEEL_CHECK_OK(replica->store->Checkpoint(options.data_dir + "/at-start"));
  archiver = Archiver::Create(options, replica->store.get(), log.get(), replica->applier.get());
  command::Command announcement;
  announcement.mutable_member_attributes()->set_member_id(id_);
  announcement.mutable_member_attributes()->set_directory_id(options.directory_id);
  announcement.mutable_member_attributes()->set_starts(++starts_);
  world_.Commit(announcement);
  CatchUp();
}

void TestMember::Stop() {
  archiver->Stop();
  archiver.reset();
  log.reset();
  replica.reset();
}

void TestMember::Kill() {
  archiver.reset();
  log.reset();
  KEEL_CHECK_OK(replica->store->Install(options.data_dir + "/at-start"));
  replica.reset();
  disk.changes_left = std::numeric_limits<int>::max();
}

void TestMember::CatchUp(size_t group) {
  const auto after = [this](uint64_t index) { return std::span(world_.entries).subspan(index - 1); };
  const std::span<raft::Entry> missing = after(log->last_index().value());
  KEEL_CHECK_OK(log->Append({.entries = {missing.begin(), missing.end()}}));
  for (auto left = after(replica->store->applied().index); !left.empty();
       left = after(replica->store->applied().index)) {
    KEEL_CHECK_OK(archiver->Apply(left.first(std::min(group, left.size()))));
  }
}

void TestMember::InstallSnapshotOf(TestMember* other) {
  const storage::AppliedPosition applied = other->replica->store->applied();
  const raft::SnapshotMeta meta{.last = {raft::Term(applied.term), raft::Index(applied.index)},
                                .membership = {.voters = {raft::MemberId(1), raft::MemberId(2), raft::MemberId(3)}}};
  KEEL_CHECK_OK(other->replica->store->Checkpoint(replica->applier->IncomingSnapshotDir(meta)));
  KEEL_CHECK_OK(archiver->Install(meta));
}

void TestMember::TruncateLog() {
  KEEL_CHECK_OK(replica->store->Flush());
  KEEL_CHECK_OK(log->TruncatePrefix(archiver->DurableApplied()));
}

void TestMember::Run(absl::Duration duration) {
  for (const absl::Time end = world_.clock.Now() + duration; world_.clock.Now() < end;) {
    world_.clock.Advance(absl::Milliseconds(100));
    Poll();
  }
}

uint64_t ArchiveTest::Write(const command::Command& command) {
  const uint64_t index = world_.Commit(command);
  n1_.CatchUp();
  return index;
}

void ArchiveTest::StartWithBase() {
  n1_.Start();
  n1_.Run(absl::Seconds(1));
  ASSERT_THAT(Files(".base"), SizeIs(1));
}

void ArchiveTest::RunAll(const std::vector<TestMember*>& members, absl::Duration duration) {
  for (const absl::Time end = world_.clock.Now() + duration; world_.clock.Now() < end;) {
    for (TestMember* member : members) member->CatchUp();
    world_.clock.Advance(absl::Milliseconds(100));
    for (TestMember* member : members) member->Poll();
  }
}

absl::StatusOr<RestoredFromArchive> ArchiveTest::Restore(const RestoreTarget& target, const Selection& selection) {
  std::filesystem::remove_all(restored_);
  return RestoreFromArchive({.archive_dir = archive_,
                             .selection = selection,
                             .target = target,
                             .member = {.data_dir = restored_, .identity_files = identity_files_}});
}

void ArchiveTest::ExpectRestores(const RestoreTarget& target, uint64_t index, const Selection& selection) {
  const absl::StatusOr<RestoredFromArchive> restored = Restore(target, selection);
  ASSERT_OK(restored);
  EXPECT_EQ(restored->reached.position.index, index);
  const World::State state = StateOf(*ValueOf(storage::StateStore::Open({.dir = restored_ + "/state"})));
  EXPECT_EQ(state.contents, world_.states.at(index).contents);
  EXPECT_TRUE(state.position == world_.states.at(index).position);
}

std::string ArchiveTest::Refusal(const RestoreTarget& target, const Selection& selection) {
  const absl::StatusOr<RestoredFromArchive> restored = Restore(target, selection);
  EXPECT_FALSE(std::filesystem::exists(restored_));
  EXPECT_FALSE(std::filesystem::exists(RestoreWorkDir(restored_)));
  EXPECT_EQ(ErrorOf(restored).find('\n'), std::string::npos);
  return ErrorOf(restored);
}

History ArchiveTest::OnlyHistory() const {
  const Catalog catalog = ValueOf(ScanArchive(archive_, [](const FileName&) { return Checked::kContents; }));
  KEEL_CHECK_EQ(catalog.histories.size(), 1u);
  return catalog.histories.front();
}

std::vector<std::string> ArchiveTest::Files(const std::string& suffix) const {
  std::vector<std::string> paths;
  for (const std::string& name : storage::Disk::Real().List(archive_).value_or(std::vector<std::string>())) {
    if (name.ends_with(suffix)) paths.push_back(archive_ + "/" + name);
  }
  return paths;
}

void ArchiveTest::FlipByte(const std::string& path, int64_t offset) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const auto from = offset < 0 ? std::ios::end : std::ios::beg;
  const int byte = file.seekg(offset, from).get();
  file.seekp(offset, from).put(static_cast<char>(byte ^ 0x10));
  KEEL_CHECK(file.good()) << path;
}

}  // namespace keel::server::archive
