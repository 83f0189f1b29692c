#pragma once

#include "tools/keelctl/agent/host_checks.h"
#include "tools/keelctl/agent/registrar.h"

namespace keel::ctl::agent {

// Registers what the agent's files define, and removes what they no longer define.
class FileSync {
 public:
  FileSync(const Options* options, const StoredChanges& stored, MemberLink* link, Registrar* registrar,
           HostChecks* checks, Say say)
      : options_(*options),
        link_(*link),
        registrar_(*registrar),
        checks_(*checks),
        say_(std::move(say)),
        at_start_(ReadDefinitionFiles(*options).node),
        node_meta_(at_start_.meta),
        scripts_(ScriptsOf(stored.waiting, *options)) {
    scripts_.merge(ScriptsOf(stored.wanted, *options));
    job_.Start(Job::kUntilWoken);
  }

  // Reads the files again. If `done` is set, it learns of the errors of the first attempt. Thread-safe.
  void Reload(server::HttpDone done = nullptr);
  // Returns the meta data of the files and the flags. Thread-safe.
  std::map<std::string, std::string> node_meta();

 private:
  absl::Duration Step();
  void Load();
  void AdoptSettings();
  absl::Status Put(const std::string& route, const Definition& definition);
  absl::Status RemoveUndefined();
  // Returns the instances that may lack a check which the files were to give them.
  std::set<std::string> FindIncomplete() const;

  const Options& options_;
  MemberLink& link_;
  Registrar& registrar_;
  HostChecks& checks_;
  const Say say_;
  const NodeSettings at_start_;
  absl::Mutex mu_;
  std::vector<server::HttpDone> reloads_ ABSL_GUARDED_BY(mu_);
  std::map<std::string, std::string> node_meta_ ABSL_GUARDED_BY(mu_);

  // Only the job uses these.
  DefinitionFiles files_;
  Scripts scripts_;                       // The former ones stay while a file is broken.
  std::vector<Definition> unregistered_;  // Only these are sent again, because a registration restarts a TTL.
  std::vector<std::string> failures_;
  // Sound files have dropped these instances, which may still be registered. The values are their services.
  std::map<std::string, std::string> dropped_;
  bool is_unserved_ = false;  // No member has answered in this step, so the rest waits for the next one.
  Job job_{"files", [this] { return Step(); }};
};

}  // namespace keel::ctl::agent
