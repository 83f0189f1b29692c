#include "server/member/start/hash_file.h"

#include <gtest/gtest.h>
#include "absl/strings/escaping.h"
#include "tests/support/temp_dir.h"

namespace keel::server {
namespace {

class HashFileTest : public ::testing::Test {
 protected:
  void Note(uint64_t index) { ASSERT_TRUE(writer_.Note({raft::Term(2), raft::Index(index)}, 7 * index).ok()); }
  std::string Bytes() const { return storage::ReadWhole(storage::Disk::Real(), path_).value_or(""); }

  TempDir dir_;
  const std::string path_ = dir_.path() + "/" + kHashFileName;
  HashFileWriter writer_{dir_.path()};
};

TEST_F(HashFileTest, KeepsTheNewestRecordsWithinItsBound) {
  for (uint64_t index = 1; index <= 3000; ++index) Note(index);
  const std::vector<NotedHash> hashes = ReadHashFile(dir_.path(), {});
  ASSERT_EQ(hashes.size(), 1024);
  EXPECT_EQ(hashes.front().entry, (raft::EntryId{raft::Term(2), raft::Index(3000)}));
  EXPECT_TRUE(hashes.front().Matches(21000));
  EXPECT_FALSE(hashes.back().Matches(21000));
}

TEST_F(HashFileTest, LeavesOutARecordWithAnyWrongOrMissingByte) {
  Note(1024);
  const std::string sound = Bytes();
  EXPECT_EQ(absl::BytesToHexString(sound), "00040000000000000200000000000000e1af65364713bb5a001c8ce042e2085c");
  for (size_t at = 0; at < sound.size(); ++at) {
    std::string flipped = sound;
    flipped[at] ^= 1;
    for (const std::string& bytes : {flipped, sound.substr(0, at)}) {
      ASSERT_TRUE(storage::ReplaceFile(storage::Disk::Real(), path_, bytes).ok());
      EXPECT_TRUE(ReadHashFile(dir_.path(), {}).empty()) << at;
    }
  }
}

TEST_F(HashFileTest, NeedsTheKeyOfAnEncryptedLog) {
  const storage::Keyring keys{*storage::MasterKey::Parse("AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="), {}};
  Note(1);
  const storage::KeyScope scope(dir_.path(), keys);
  Note(1024);
  EXPECT_EQ(absl::BytesToHexString(Bytes().substr(0, 32)),
            "00040000000000000200000000000000f520f464562f59e02eb8b4b69bfb49fe");
  EXPECT_EQ(ReadHashFile(dir_.path(), {}).size(), 1);
  const std::vector<NotedHash> hashes = ReadHashFile(dir_.path(), keys);
  ASSERT_EQ(hashes.size(), 2);
  EXPECT_TRUE(hashes[0].Matches(7168) && hashes[1].Matches(7));
}

}  // namespace
}  // namespace keel::server
