#include "tools/demo/ending.h"

#include <semaphore.h>

#include <csignal>
#include <iostream>

#include "absl/strings/str_replace.h"
#include "tools/demo/roles.h"

namespace keel::demo {
namespace {

// A signal may arrive on any thread, and posting to a semaphore is safe in its handler.
sem_t signalled;

std::string ShellQuoted(const std::string& word) { return "'" + absl::StrReplaceAll(word, {{"'", "'\\''"}}) + "'"; }

}  // namespace

void SuggestNextSteps(const std::string& keelctl_dir) {
  std::cout << "\nThe demo is over, and its cluster is removed. To try next:\n"
            << "  scripts/demo --keep   # leaves the cluster up, for keelctl and the web console\n"
            << "  " << ShellQuoted(keelctl_dir + "/keelctl") << " help\n"
            << "\"Run it\" in README.md starts members of your own.\n";
}

void KeepUntilSignal(const tools::LocalCluster& cluster, const std::optional<TlsOptions>& tls,
                     const std::string& keelctl_dir) {
  sem_init(&signalled, 0, 0);
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) std::signal(signal, [](int) { sem_post(&signalled); });

  std::cout << "\nEndpoints: " << cluster.endpoints() << "\n"
            << "Console:   " << (tls ? "" : "http://") << cluster.endpoint(0) << "/ui/"
            << (tls ? " (the browser needs the client certificate below)" : "") << "\n"
            << "To try in another terminal:\n"
            << "  export PATH=" << ShellQuoted(keelctl_dir) << ":\"$PATH\"\n"
            << "  export KEELCTL_ENDPOINTS=" << cluster.endpoints() << "\n";
  if (tls) {
    std::cout << "  export KEELCTL_CACERT=" << ShellQuoted(tls->ca_file) << "\n"
              << "  export KEELCTL_CERT=" << ShellQuoted(tls->cert_file) << "\n"
              << "  export KEELCTL_KEY=" << ShellQuoted(tls->key_file) << "\n";
  }
  std::cout << "  keelctl endpoint status -w table\n"
            << "  keelctl get " << kCounterKey << "\n"
            << "  keelctl lock " << kLockName << " -- echo I hold the lock\n"
            << "The cluster stays up until Ctrl-C, which also removes its data.\n"
            << std::flush;
  while (sem_wait(&signalled) != 0) {
  }
}

}  // namespace keel::demo
