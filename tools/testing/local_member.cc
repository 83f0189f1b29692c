#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <thread>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/clock.h"
#include "base/status_macros.h"
#include "base/timed_wait.h"
#include "keel/testing.h"
#include "tools/local_cluster/child_process.h"
#include "tools/local_cluster/socket_relay.h"

namespace keel::testing {
namespace {

constexpr absl::Duration kStartPoll = absl::Milliseconds(5);
constexpr size_t kLogTailBytes = 2000;
// A Unix socket's path has at most 107 bytes, including the names that are appended here.
constexpr size_t kParentPathBytesMax = 70;
// env(1) exits with this or the next status if it cannot run the program.
constexpr int kCannotRun = 126;

std::string Variable(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string FindKeeld(const char* installed) {
  if (std::string named = Variable("KEELD"); !named.empty()) return named;
  return access(installed, X_OK) == 0 ? installed : "keeld";
}

// Uses $TMPDIR if a socket's URL can name it, and otherwise /tmp.
absl::StatusOr<std::string> MakeDirectory() {
  std::string parent = Variable("TMPDIR");
  const auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '/' || c == '.' || c == '_' || c == '-'; };
  if (!parent.starts_with('/') || parent.size() > kParentPathBytesMax || !std::ranges::all_of(parent, is_plain)) {
    parent = "/tmp";
  }
  std::string path = parent + "/keel-member-XXXXXX";
  if (mkdtemp(path.data()) == nullptr) return absl::ErrnoToStatus(errno, "cannot create a directory in " + parent);
  return path;
}

// A ChildProcess dies with the thread that started it. This class gives it a thread that lives long enough.
class AnchoredProcess {
 public:
  explicit AnchoredProcess(const tools::ChildProcess::Options& options)
      : thread_([this, options] {
          child_ = tools::ChildProcess::Start(options);
          started_.Notify();
          ending_.Wait();
        }) {
    started_.Wait();
  }
  ~AnchoredProcess() {
    if (child_.ok()) child_->Kill();
    ending_.Notify();
    thread_.join();
  }

  absl::StatusOr<tools::ChildProcess>& child() { return child_; }

 private:
  absl::StatusOr<tools::ChildProcess> child_;
  Notification started_;
  Notification ending_;
  std::thread thread_;
};

}  // namespace

struct LocalMember::Parts {
  std::string client_socket() const { return directory + "/client.sock"; }
  std::string peer_socket() const { return directory + "/peer.sock"; }
  std::string log_file() const { return directory + "/keeld.log"; }

  std::vector<std::string> CommandLine() const {
    // An inherited variable such as ETCD_CONFIG_FILE could point the member at a real cluster's data.
    std::vector<std::string> argv = {"/usr/bin/env", "--unset=NOTIFY_SOCKET"};
    for (char** entry = environ; *entry != nullptr; ++entry) {
      const std::string variable = *entry;
      if (variable.starts_with("ETCD_")) argv.push_back("--unset=" + variable.substr(0, variable.find('=')));
    }
    const std::string peer = "unix://" + peer_socket();
    argv.insert(argv.end(), {options.keeld, "--name=test", "--data-dir=" + directory + "/data",
                             "--listen-client-urls=unix://" + client_socket(),
                             "--advertise-client-urls=http://" + relay->address(), "--listen-peer-urls=" + peer,
                             "--initial-advertise-peer-urls=" + peer, "--initial-cluster=test=" + peer});
    argv.insert(argv.end(), options.flags.begin(), options.flags.end());
    return argv;
  }

  // Returns a client that bypasses the relay and its faults.
  absl::StatusOr<std::unique_ptr<Client>> ConnectDirectly() const {
    return Client::Create({.endpoints = {"unix://" + client_socket()},
                           .timeout = options.timeout,
                           .user = options.root_password.empty() ? "" : "root",
                           .password = options.root_password});
  }

  absl::Status AwaitService(tools::ChildProcess& child) const {
    const absl::Time deadline = Clock::Real().Now() + options.timeout;
    while (Clock::Real().Now() < deadline) {
      if (const std::optional<int> code = child.Wait(kStartPoll)) {
        if (*code == kCannotRun || *code == kCannotRun + 1) {
          return absl::NotFoundError("cannot be run; install keel-server, or set KEELD to the path of keeld");
        }
        return absl::FailedPreconditionError(absl::StrCat("exited with status ", *code));
      }
      if (!relay->TargetListens()) continue;
      KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, ConnectDirectly());
      const absl::Status read = client->kv().Get("ready", {}, {.timeout = deadline - Clock::Real().Now()}).status();
      // With authentication enabled, a refusal is an answer too.
      if (read.ok() || absl::IsInvalidArgument(read)) return absl::OkStatus();
    }
    return absl::DeadlineExceededError("did not serve within " + absl::FormatDuration(options.timeout));
  }

  LocalMemberOptions options;
  std::string directory;
  std::unique_ptr<tools::SocketRelay> relay;
  std::unique_ptr<AnchoredProcess> process;
};

LocalMember::LocalMember() : parts_(std::make_unique<Parts>()) {}

absl::StatusOr<std::unique_ptr<LocalMember>> LocalMember::Start(const LocalMemberOptions& options,
                                                                const char* installed_keeld) {
  std::unique_ptr<LocalMember> member(new LocalMember);
  Parts& parts = *member->parts_;
  parts.options = options;
  if (options.keeld.empty()) parts.options.keeld = FindKeeld(installed_keeld);
  KEEL_ASSIGN_OR_RETURN(parts.directory, MakeDirectory());
  KEEL_ASSIGN_OR_RETURN(parts.relay, tools::SocketRelay::Start(parts.client_socket()));
  KEEL_RETURN_IF_ERROR(member->Restart());
  return member;
}

LocalMember::~LocalMember() {
  parts_->process.reset();
  parts_->relay.reset();
  std::error_code ignored;
  if (!directory().empty()) std::filesystem::remove_all(directory(), ignored);
}

absl::Status LocalMember::Restart() {
  parts_->process.reset();
  parts_->process = std::make_unique<AnchoredProcess>(
      tools::ChildProcess::Options{.argv = parts_->CommandLine(), .output_file = parts_->log_file()});
  KEEL_RETURN_IF_ERROR(parts_->process->child().status());
  const absl::Status serves = parts_->AwaitService(*parts_->process->child());
  if (serves.ok()) return absl::OkStatus();
  const std::string log = ReadLog();
  return {serves.code(), absl::StrCat(parts_->options.keeld, " ", serves.message(), ". Its log ends with:\n",
                                      log.substr(log.size() - std::min(log.size(), kLogTailBytes)))};
}

const std::string& LocalMember::endpoint() const { return parts_->relay->address(); }

absl::StatusOr<std::unique_ptr<Client>> LocalMember::Connect(ClientOptions options) const {
  options.endpoints = {endpoint()};
  return Client::Create(options);
}

absl::Status LocalMember::ExpireSession(Session& session) {
  session.Orphan();
  return ExpireLease(session.lease());
}

absl::Status LocalMember::ExpireLease(LeaseId lease) {
  KEEL_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, parts_->ConnectDirectly());
  return client->leases().Revoke(lease).status();
}

void LocalMember::DropConnections() { parts_->relay->Drop(); }

void LocalMember::Partition() { parts_->relay->SetPaused(true); }

void LocalMember::Heal() { parts_->relay->SetPaused(false); }

const std::string& LocalMember::directory() const { return parts_->directory; }

std::string LocalMember::ReadLog() const {
  std::ifstream file(parts_->log_file());
  return {std::istreambuf_iterator<char>(file), {}};
}

}  // namespace keel::testing
