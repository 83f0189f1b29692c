#pragma once

// The flags that every command understands: on the command line, as KEELCTL_NAME or as ETCDCTL_NAME.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "keel/options.h"
#include "tools/keelctl/outcome.h"

namespace CLI {
class App;
}

namespace keel::ctl {

enum class Format { kSimple, kJson, kFields, kProtobuf, kTable };

struct GlobalFlags {
  std::vector<std::string> endpoints = {"127.0.0.1:2379"};
  bool endpoints_given = false;
  Format format = Format::kSimple;
  bool hex = false;
  bool base64 = false;  // JSON carries all keys and values in base64, as etcdctl's does.
  bool debug = false;
  absl::Duration dial_timeout = absl::Seconds(2);
  absl::Duration command_timeout = absl::Seconds(5);
  bool command_timeout_given = false;  // Commands that last as long as their data ignore the default.
  absl::Duration keepalive_time = absl::Seconds(10);
  absl::Duration keepalive_timeout = absl::Seconds(6);
  std::optional<TlsOptions> tls = std::nullopt;
  std::string user;  // Perhaps "name:password"; see CompleteLogin().
  std::string password;
  // The user and password without the quotes or blanks that the environment has around them, if it has any. They are
  // tried second, because `docker --env-file` leaves quotes that are not meant.
  std::optional<std::pair<std::string, std::string>> unwrapped_login;
  std::string token;
  ReadFrom read_from = ReadFrom::kAny;
  int64_t min_revision = 0;
  size_t request_bytes_max = ClientOptions().send_bytes_max;
  std::string zone;
  std::map<std::string, std::string> for_context;  // The flags that a context can keep, as they were given.

  // What a Client for these endpoints is made with.
  ClientOptions client_options() const;
};

// What to do about `error`, when it says that nobody is at the endpoint that is asked where none is named; or nothing.
std::string EndpointsAdvice(const GlobalFlags& flags, const std::string& error);

// The TLS flags of one cluster as typed; make-mirror has them twice.
struct RawTlsFlags {
  std::string cert;
  std::string key;
  std::string cacert;
  bool insecure_transport = true;
  bool insecure_skip_tls_verify = false;

  // TLS is wanted: bare endpoints are taken as https.
  bool wanted() const {
    return !cert.empty() || !key.empty() || !cacert.empty() || insecure_skip_tls_verify || !insecure_transport;
  }
  std::optional<TlsOptions> options() const;
  // "host:port" with the scheme that the flags ask for; endpoints that have one keep it.
  std::string WithScheme(const std::string& endpoint) const;
  // The same for each of a list as people write it: with commas, blanks around them, perhaps one too many.
  std::vector<std::string> Endpoints(const std::string& list) const;
};

// The global flags as text; turned into GlobalFlags once the command line is known.
class RawFlags {
 public:
  // Adds them to `app`. The environment gives the defaults, and `base64` what JSON looks like without a flag.
  void AddTo(CLI::App& app, bool base64);
  Outcome Resolve(GlobalFlags* flags);
  // One line per flag and its value, as variables.
  std::string Describe() const;

 private:
  void AddSwitch(CLI::App& app, const std::string& flag, bool& value, const std::string& help);
  // These are in connection_flags.cc.
  absl::Status ExpandConnection(GlobalFlags* flags);
  std::map<std::string, std::string*> ContextFields();
  absl::Status ApplyContext(GlobalFlags* flags);
  absl::Status ExpandCertsDir();
  absl::Status DiscoverEndpoints();

  std::string endpoints_ = "127.0.0.1:2379";
  std::string write_out_ = "simple";
  std::string dial_timeout_ = "2s";
  std::string command_timeout_ = "5s";
  std::string keepalive_time_ = "10s";
  std::string keepalive_timeout_ = "6s";
  std::string user_;
  std::string password_;
  std::string token_;
  std::string password_file_;
  std::string context_;
  std::string certs_dir_;
  std::string discovery_srv_;
  std::string discovery_srv_name_;
  std::string zone_;
  std::string read_from_ = "any";
  std::string min_revision_;
  std::string max_request_bytes_;
  bool hex_ = false;
  bool base64_ = false;
  bool debug_ = false;
  RawTlsFlags tls_;
  std::vector<std::string> bad_switches_;  // Variables that are neither true nor false.
  CLI::App* app_ = nullptr;
};

// KEELCTL_NAME, else ETCDCTL_NAME, of a flag, without blanks and quotes around it; empty values count as not set.
std::string FromEnvironment(const std::string& flag);

}  // namespace keel::ctl
