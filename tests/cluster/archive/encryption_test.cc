// Tests the age format and encrypted archives. tests/cluster/input/age_test.py compares them with the `age` program.

#include <filesystem>
#include <fstream>

#include "absl/strings/escaping.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "server/upkeep/archive/age/stream.h"
#include "server/upkeep/archive/files.h"
#include "tests/cluster/archive/rig.h"
#include "tools/local_cluster/child_process.h"

namespace keel::server::archive {
namespace {

// This pair is the example in age's specification.
constexpr char kSecretKey[] = "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX";
constexpr char kPublicKey[] = "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj";

std::string Encrypted(const std::string& plain) {
  age::Encryptor encryptor = *age::Encryptor::Create(*age::ParseRecipients({kPublicKey}));
  std::string file;
  EXPECT_TRUE(encryptor.Append(plain, AppendTo(&file)).ok() && encryptor.Finish(AppendTo(&file)).ok());
  return file;
}

absl::StatusOr<std::string> Decrypted(const std::string& file) {
  age::Decryptor decryptor(*age::ParseIdentities(kSecretKey));
  std::string plain;
  KEEL_RETURN_IF_ERROR(decryptor.Append(file, AppendTo(&plain)));
  KEEL_RETURN_IF_ERROR(decryptor.Finish(AppendTo(&plain)));
  return plain;
}

TEST(AgeTest, AgreesWithTheAgeProgramAtTheBordersOfChunks) {
  const TempDir dir;
  std::ofstream(dir / "key") << kSecretKey;
  const auto run_age = [&](const char* mode, const std::string& input) {
    std::ofstream(dir / "in") << input;
    std::filesystem::remove(dir / "out");
    auto child =
        tools::ChildProcess::Start({.argv = {"age", mode, "-i", dir / "key", dir / "in"}, .output_file = dir / "out"});
    EXPECT_TRUE(child.ok() && child->Wait(absl::Minutes(1)) == 0) << child.status();
    return ReadFileBytes(dir / "out").value_or("no output");
  };
  for (const size_t size : {0, 1, 65535, 65536, 65537, 2 * 65536, 257 * 65536}) {
    const std::string plain(size, 'p');
    EXPECT_TRUE(run_age("-d", Encrypted(plain)) == plain) << size;
    EXPECT_TRUE(Decrypted(run_age("-e", plain)).value_or("refused") == plain) << size;
  }
}

TEST(AgeTest, EveryChangeAndEveryCutIsRefused) {
  const std::string file = Encrypted("secret");
  ASSERT_OK(Decrypted(file));
  EXPECT_NE(file, Encrypted("secret"));
  for (size_t i = 0; i < file.size(); ++i) {
    std::string changed = file;
    changed[i] ^= 1;
    EXPECT_FALSE(Decrypted(changed).ok()) << i;
    EXPECT_FALSE(Decrypted(file.substr(0, i)).ok()) << i;
  }
  EXPECT_FALSE(Decrypted(file + "x").ok());
  const std::string two_chunks = Encrypted(std::string(65537, 'p'));
  EXPECT_THAT(ErrorOf(Decrypted(two_chunks.substr(0, two_chunks.size() - 17))), HasSubstr("cut short"));
}

TEST(AgeTest, EveryTypoInAKeyIsRefused) {
  for (size_t i = 0; i + 1 < sizeof(kPublicKey); ++i) {
    std::string key = kPublicKey;
    key[i] = key[i] == 'q' ? 'p' : 'q';
    EXPECT_FALSE(age::ParseRecipients({key}).ok()) << key;
  }
}

class EncryptedArchiveTest : public ArchiveTest {
 protected:
  EncryptedArchiveTest() {
    identity_files_ = {world_.dir / "key"};
    std::ofstream(identity_files_.front()) << kSecretKey;
    n1_.options.recipients = *age::ParseRecipients({kPublicKey});
  }

  // Changes a file as an attacker would, who also corrects its checksums and its name.
  void Forge(FileHeader header, absl::FunctionRef<void(FileHeader&, std::string& body)> change) {
    const auto path = [&] { return archive_ + "/" + FileName::Of(header).ToString(); };
    std::string body = ReadFileBytes(path())->substr(EncodeHeader(header).size());
    std::filesystem::remove(path());
    change(header, body);
    header.body_checksum = Crc32c(body);
    std::ofstream(path()) << EncodeHeader(header) << body;
  }
};

TEST_F(EncryptedArchiveTest, AFileIsAHeaderWithoutHashesAndAnAgeFile) {
  StartWithBase();
  const uint64_t index = Write("k");
  n1_.Stop();
  const std::string file = *ReadFileBytes(Files(".piece").back());
  EXPECT_EQ(absl::CHexEscape(file.substr(0, 12)), R"(KEELARCH\x02\x00\x00\x00)");
  std::string_view rest = file;
  EXPECT_EQ(TakeHeader(&rest)->last.position.hash, 0u);
  const std::string plain = *Decrypted(std::string(rest));
  EXPECT_EQ(absl::CHexEscape(plain.substr(0, 12)), R"(KEELARCH\x01\x00\x00\x00)");
  rest = plain;
  const FileHeader inner = *TakeHeader(&rest);
  EXPECT_TRUE(inner.last.position == world_.states.at(index).position);
  ASSERT_OK(DecodePiece(inner, rest));
}

TEST_F(EncryptedArchiveTest, RetentionNeedsNoIdentityAndEveryTargetIsRestored) {
  n1_.options.base_interval = n1_.options.retention = absl::Seconds(20);
  StartWithBase();
  const std::string first_base = Files(".base").front();
  Write("old");
  n1_.Run(absl::Seconds(50));
  const uint64_t before = Write("k");
  const absl::Time time = world_.time_of_day() + absl::Seconds(1);
  n1_.Run(absl::Seconds(2));
  const uint64_t last = Write(DeleteOf("k"));
  n1_.Stop();
  EXPECT_FALSE(std::filesystem::exists(first_base));
  ExpectRestores(ToEnd(), last);
  ExpectRestores(ToTime{time}, before);
  ExpectRestores(ToBeforeDelete{"k"}, before);
  identity_files_.clear();
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr("is encrypted; name the file with its age identity"));
}

TEST_F(EncryptedArchiveTest, AForgedHeaderOrBodyIsRefused) {
  StartWithBase();
  Write("k");
  n1_.Stop();
  Forge(OnlyHistory().files.back().header, [](FileHeader& header, std::string&) { header.latest += absl::Hours(1); });
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr("the header differs from its encrypted copy"));
  Forge(OnlyHistory().files.back().header, [](FileHeader&, std::string& body) { body.back() ^= 1; });
  EXPECT_THAT(Refusal(ToEnd()), HasSubstr("fails authentication"));
}

TEST_F(EncryptedArchiveTest, ANewRecipientGetsABaseAndPlainFilesAreReported) {
  const auto recipients = std::exchange(n1_.options.recipients, {});
  StartWithBase();
  Write("plain");
  Write("plain");
  n1_.Stop();
  n1_.options.recipients = recipients;
  n1_.Start();
  n1_.Run(absl::Seconds(1));
  Write("secret");
  n1_.Stop();
  EXPECT_EQ(Restore(ToEnd())->warning, "");
  EXPECT_THAT(Restore(ToRevision{2})->warning, HasSubstr("not encrypted"));
}

}  // namespace
}  // namespace keel::server::archive
