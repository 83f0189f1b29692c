#include "tests/unit/client/test_cluster.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdlib>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/check.h"
#include "base/status_macros.h"
#include "tests/support/paths.h"
#include "tests/support/read_probe.h"

namespace keel::testing {
namespace {

std::string FindInPath(const std::string& name) {
  const char* path = std::getenv("PATH");
  for (absl::string_view dir : absl::StrSplit(path == nullptr ? "/usr/bin" : path, ':')) {
    const std::string candidate = absl::StrCat(dir, "/", name);
    if (access(candidate.c_str(), X_OK) == 0) return candidate;
  }
  return "";
}

// Runs `argv`, with its output going to `out` (and errors to `err`), to die with us.
pid_t SpawnCommand(const std::vector<std::string>& argv, const std::vector<std::string>& environment, int out,
                   int err) {
  std::vector<char*> c_argv;
  for (const std::string& arg : argv) c_argv.push_back(const_cast<char*>(arg.c_str()));
  c_argv.push_back(nullptr);
  std::vector<char*> c_environment;
  for (char** e = environ; *e != nullptr; ++e) {
    // Variables of the servers' own configuration must not reach them by accident.
    if (!absl::StartsWith(*e, "ETCD")) c_environment.push_back(*e);
  }
  for (const std::string& e : environment) c_environment.push_back(const_cast<char*>(e.c_str()));
  c_environment.push_back(nullptr);
  const pid_t parent = getpid();
  const pid_t pid = fork();
  KEEL_CHECK_GE(pid, 0);
  if (pid == 0) {
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(127);
    dup2(out, STDOUT_FILENO);
    dup2(err, STDERR_FILENO);
    execvpe(c_argv[0], c_argv.data(), c_environment.data());
    _exit(127);
  }
  return pid;
}

}  // namespace

bool HasCommand(const std::string& name) { return !FindInPath(name).empty(); }

absl::StatusOr<std::unique_ptr<TestCluster>> TestCluster::Start(int members, std::vector<std::string> flags) {
  const char* const wanted = std::getenv("KEEL_TEST_SERVER");
  const std::string server = wanted == nullptr ? "" : wanted;
  if (!server.empty() && server != "keeld" && server != "etcd") {
    return absl::InvalidArgumentError(absl::StrCat("KEEL_TEST_SERVER=", server, " is neither keeld nor etcd"));
  }
  // Quicker elections than the default, for shorter tests; the smallest TTL of a lease is then 1 s.
  flags.insert(flags.begin(), {"--heartbeat-interval=50", "--election-timeout=500"});
  std::unique_ptr<TestCluster> started(new TestCluster);
  started->cluster_ = NewCluster({.keeld = server == "etcd" ? "etcd" : KEELD_PATH,
                                  .dir = started->dir_.path(),
                                  .members = members,
                                  .extra_flags = std::move(flags)});
  KEEL_RETURN_IF_ERROR(StartMembers(started->cluster_, ReadProbe()));
  return started;
}

std::vector<std::string> TestCluster::endpoints() const { return absl::StrSplit(cluster_.endpoints(), ','); }

void TestCluster::Kill(int member) { cluster_.Kill(member); }

absl::Status TestCluster::Restart(int member) {
  Kill(member);
  KEEL_RETURN_IF_ERROR(cluster_.Start(member));
  return AwaitMember(cluster_, member, ReadProbe());
}

void TestCluster::Pause(int member) {
  cluster_.Signal(member, SIGSTOP);
  KEEL_CHECK(cluster_.Running(member)) << cluster_.name(member) << " ended instead of stopping";
}

void TestCluster::Resume(int member) { cluster_.Signal(member, SIGCONT); }

Process::Process(const std::vector<std::string>& argv, const std::vector<std::string>& environment) {
  int fds[2];
  KEEL_CHECK_EQ(pipe2(fds, O_CLOEXEC), 0);
  const int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
  pid_ = SpawnCommand(argv, environment, fds[1], null);
  close(fds[1]);
  close(null);
  out_ = fds[0];
}

Process::~Process() {
  if (pid_ != 0) {
    kill(pid_, SIGKILL);
    Wait();
  }
  close(out_);
}

std::string Process::ReadLine() {
  std::string line;
  char c;
  while (read(out_, &c, 1) == 1 && c != '\n') line.push_back(c);
  return line;
}

void Process::Signal(int signal) { kill(pid_, signal); }

void Process::Wait() {
  if (pid_ != 0) waitpid(pid_, nullptr, 0);
  pid_ = 0;
}

}  // namespace keel::testing
