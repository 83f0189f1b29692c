// Tests installing and upgrading the server's package. Each test runs in an overlay of the machine's root file system,
// and in a private network where the service's usual ports are free.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <net/if.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "tests/support/paths.h"
#include "tools/local_cluster/child_process.h"

namespace keel {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using ::testing::HasSubstr;
using tools::ChildProcess;
using tools::CommandResult;

constexpr char kConfig[] = "/etc/keel/keeld.yaml";
constexpr char kIdentity[] = "/var/lib/keel/data/MEMBER";
constexpr char kHigherVersion[] = "1000.0.0";

std::string Read(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  EXPECT_TRUE(file.is_open()) << path;
  return std::string((std::istreambuf_iterator<char>(file)), {});
}

void Replace(const std::string& path, const std::string& from, const std::string& to) {
  const std::string text = Read(path);
  ASSERT_THAT(text, HasSubstr(from)) << path;
  std::ofstream(path, std::ios::binary) << absl::StrReplaceAll(text, {{from, to}});
}

CommandResult Execute(const std::vector<std::string>& argv) {
  const auto result =
      tools::RunCommand({.argv = argv, .environment = {"DEBIAN_FRONTEND=noninteractive"}}, absl::Minutes(10));
  EXPECT_TRUE(result.ok()) << argv[0] << ": " << result.status();
  return result.ok() ? *result : CommandResult();
}

std::string ExecuteOk(const std::vector<std::string>& argv) {
  const CommandResult result = Execute(argv);
  EXPECT_EQ(result.exit_code, 0) << argv[0] << " " << argv[1] << ": " << result.out << result.err;
  return result.out;
}

// Enters private mount and network namespaces. Returns the reason for a failure, or an empty string.
std::string LeaveTheMachine() {
  if (geteuid() != 0) return "installing packages needs root";
  if (unshare(CLONE_NEWNS | CLONE_NEWNET) != 0 || mount("none", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0) {
    return absl::StrCat("no namespaces here: ", std::strerror(errno));
  }
  const int fd = socket(AF_INET, SOCK_DGRAM, 0);
  ifreq loopback{};
  std::strcpy(loopback.ifr_name, "lo");
  loopback.ifr_flags = IFF_UP;
  const int up = ioctl(fd, SIOCSIFFLAGS, &loopback);
  close(fd);
  return up == 0 ? "" : absl::StrCat("no loopback in a network of its own: ", std::strerror(errno));
}

class PackageTest : public ::testing::Test {
 protected:
  static void SetUpTestSuite() {
    obstacle_ = new std::string(LeaveTheMachine());
    if (!obstacle_->empty()) return;
    // A memory file system is mounted on this directory, so the files disappear even if this process is killed.
    std::string dir = (fs::temp_directory_path() / "keel_package.XXXXXX").string();
    ASSERT_NE(mkdtemp(dir.data()), nullptr);
    dir_ = new std::string(dir);
    ASSERT_EQ(mount("keel", dir.c_str(), "tmpfs", 0, nullptr), 0) << std::strerror(errno);
    ExecuteOk({KEEL_CPACK, "-G", "DEB", "-B", dir + "/built", "--config", BuildPath("CPackConfig.cmake"), "-D",
               "CPACK_COMPONENTS_ALL=keeld;service", "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=none"});
    for (const auto& entry : fs::directory_iterator(dir + "/built")) {
      if (entry.path().extension() == ".deb") fs::rename(entry.path(), Package());
    }
    ExecuteOk({"dpkg-deb", "-R", Package(), dir + "/unpacked"});
    const std::string version = ExecuteOk({"dpkg-deb", "-f", Package(), "Version"});
    Replace(dir + "/unpacked/DEBIAN/control", "Version: " + version, absl::StrCat("Version: ", kHigherVersion, "\n"));
    ExecuteOk({"dpkg-deb", "-Znone", "-b", dir + "/unpacked", HigherPackage()});
  }
  static void TearDownTestSuite() {
    if (dir_ != nullptr) {
      umount2(dir_->c_str(), MNT_DETACH);
      rmdir(dir_->c_str());
    }
    delete dir_;
    delete obstacle_;
  }

  void SetUp() override {
    if (!obstacle_->empty()) GTEST_SKIP() << *obstacle_;
    std::string layer = *dir_ + "/layer.XXXXXX";
    ASSERT_NE(mkdtemp(layer.data()), nullptr);
    for (const char* part : {"/changes", "/work", "/root"}) fs::create_directory(layer + part);
    root_ = layer + "/root";
    const std::string layers = absl::StrCat("lowerdir=/,upperdir=", layer, "/changes,workdir=", layer, "/work");
    if (mount("keel", root_.c_str(), "overlay", 0, layers.c_str()) != 0) {
      GTEST_SKIP() << "no layers over the machine's root: " << std::strerror(errno);
    }
    ASSERT_EQ(mount("/dev", (root_ + "/dev").c_str(), nullptr, MS_BIND | MS_REC, nullptr), 0);
    ASSERT_EQ(mount("/proc", (root_ + "/proc").c_str(), nullptr, MS_BIND | MS_REC, nullptr), 0);
    Purge();
    const CommandResult installed = Install(Package());
    ASSERT_EQ(installed.exit_code, 0) << installed.out << installed.err;
  }
  void TearDown() override {
    service_.clear();
    if (!root_.empty()) umount2(root_.c_str(), MNT_DETACH);
  }

  static std::string Package() { return *dir_ + "/package.deb"; }
  static std::string HigherPackage() { return *dir_ + "/higher.deb"; }

  // Removes the package from the overlay, in case the machine has it installed.
  void Purge() {
    Execute({"chroot", root_, "dpkg", "--purge", "keel-server"});
    fs::remove_all(root_ + "/var/lib/keel");
  }
  CommandResult Install(const std::string& package) {
    fs::copy_file(package, root_ + "/package.deb", fs::copy_options::overwrite_existing);
    return Execute({"chroot", root_, "dpkg", "--force-unsafe-io", "-i", "/package.deb"});
  }
  std::string InstalledVersion() {
    return ExecuteOk({"chroot", root_, "dpkg-query", "-W", "-f=${db:Status-Status} ${Version}", "keel-server"});
  }

  // Runs the unit's command line as the unit's user, as systemd would.
  void StartService() {
    std::vector<std::string> argv = {"chroot", "--userspec=keel:keel", root_};
    for (const absl::string_view line : absl::StrSplit(Read(root_ + "/lib/systemd/system/keeld.service"), '\n')) {
      if (!absl::StartsWith(line, "ExecStart=")) continue;
      for (const absl::string_view word : absl::StrSplit(line.substr(line.find('=') + 1), ' ')) argv.emplace_back(word);
    }
    ASSERT_GT(argv.size(), 3u);
    auto started = ChildProcess::Start({.argv = argv, .output_file = *dir_ + "/log"});
    ASSERT_TRUE(started.ok()) << started.status();
    service_.push_back(*std::move(started));
    const absl::Time deadline = absl::Now() + absl::Minutes(1);
    while (Execute({KEELCTL_PATH, "endpoint", "health"}).exit_code != 0) {
      ASSERT_TRUE(service_.back().Running() && absl::Now() < deadline) << Read(*dir_ + "/log");
    }
  }
  void StopService() {
    service_.back().Signal(SIGTERM);
    EXPECT_TRUE(service_.back().Wait(absl::Seconds(30)).has_value());
    service_.clear();
  }
  std::string Keelctl(std::vector<std::string> args) {
    args.insert(args.begin(), KEELCTL_PATH);
    return ExecuteOk(args);
  }

  static std::string* obstacle_;
  static std::string* dir_;
  std::string root_;
  std::vector<ChildProcess> service_;  // Holds at most one process.
};

std::string* PackageTest::obstacle_ = nullptr;
std::string* PackageTest::dir_ = nullptr;

TEST_F(PackageTest, AnUpgradeKeepsConfigurationAndData) {
  Replace(root_ + kConfig, "n1", "mine");
  const std::string config = Read(root_ + kConfig);
  ASSERT_NO_FATAL_FAILURE(StartService());
  Keelctl({"put", "greeting", "hello"});

  const CommandResult upgraded = Install(HigherPackage());
  EXPECT_EQ(upgraded.exit_code, 0) << upgraded.out << upgraded.err;
  EXPECT_EQ(InstalledVersion(), absl::StrCat("installed ", kHigherVersion));
  EXPECT_EQ(Read(root_ + kConfig), config);
  EXPECT_TRUE(service_.back().Running());

  StopService();
  ASSERT_NO_FATAL_FAILURE(StartService());
  EXPECT_EQ(Keelctl({"get", "greeting", "--print-value-only"}), "hello\n");
  EXPECT_THAT(Keelctl({"member", "list"}), HasSubstr("mine"));
}

TEST_F(PackageTest, AVersionThatCannotReadTheDataIsNotInstalled) {
  const std::string before = InstalledVersion();
  ASSERT_NO_FATAL_FAILURE(StartService());
  Keelctl({"put", "greeting", "hello"});
  Replace(root_ + kIdentity, "keel-member 2", "keel-member 99");

  const CommandResult refused = Install(HigherPackage());
  EXPECT_NE(refused.exit_code, 0);
  EXPECT_THAT(refused.err,
              AllOf(HasSubstr("keeld: /var/lib/keel/data/MEMBER has format 99"), HasSubstr("the installed one stays")));
  EXPECT_EQ(InstalledVersion(), before);
  EXPECT_EQ(Keelctl({"get", "greeting", "--print-value-only"}), "hello\n");
}

TEST_F(PackageTest, AMistakeInTheConfigurationIsSaidAndNothingChanges) {
  const std::string before = InstalledVersion();
  std::ofstream(root_ + kConfig, std::ios::app) << "heartbeat-interval: fast\n";

  const CommandResult refused = Install(HigherPackage());
  EXPECT_NE(refused.exit_code, 0);
  EXPECT_THAT(refused.err, HasSubstr("/etc/keel/keeld.yaml: heartbeat-interval: parse error"));
  EXPECT_EQ(InstalledVersion(), before);

  // A fresh installation reports the broken configuration file but succeeds, because there is no running service to
  // protect.
  ExecuteOk({"chroot", root_, "dpkg", "--remove", "keel-server"});
  const CommandResult installed = Install(Package());
  EXPECT_EQ(installed.exit_code, 0);
  EXPECT_THAT(installed.err, HasSubstr("/etc/keel/keeld.yaml: heartbeat-interval: parse error"));
}

TEST_F(PackageTest, TheServiceStaysEnabledThroughARemovalButNotAPurge) {
  const std::string link = root_ + "/etc/systemd/system/multi-user.target.wants/keeld.service";
  if (!fs::exists(root_ + "/usr/bin/systemctl")) GTEST_SKIP() << "systemd is not installed";
  Purge();
  fs::create_directories(root_ + "/run/systemd/system");
  setenv("SYSTEMD_OFFLINE", "1", 1);  // systemctl then only makes and removes links.
  ASSERT_EQ(Install(Package()).exit_code, 0);
  ExecuteOk({"chroot", root_, "dpkg", "--remove", "keel-server"});
  ASSERT_EQ(Install(Package()).exit_code, 0);
  EXPECT_TRUE(fs::is_symlink(link));
  EXPECT_EQ(Read(root_ + "/usr/share/doc/keel-server/copyright"), Read(SourcePath("LICENSE")));

  // At the debug level, systemd-analyze prints the unit with all its dependencies. It needs no running systemd.
  const std::string boot = Execute({"chroot", root_, "env", "SYSTEMD_LOG_LEVEL=debug", "systemd-analyze", "verify",
                                    "--man=no", "multi-user.target"})
                               .out;
  EXPECT_THAT(boot, HasSubstr("Wants: keeld.service"));
  EXPECT_THAT(boot, ::testing::Not(HasSubstr("After: keeld.service")));
  Purge();
  EXPECT_FALSE(fs::is_symlink(link));
}

}  // namespace
}  // namespace keel
