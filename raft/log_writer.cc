#include "raft/log_writer.h"

#include <utility>

namespace keel::raft {

size_t WriteAndReport(std::span<LogJob> jobs, StableStore* store, Transport* transport, Mailbox* mailbox,
                      Failure* failure) {
  if (failure->failed()) return jobs.size();
  absl::StatusOr<LogResult> result = RunLogJobs(jobs, store);
  if (!result.ok()) failure->Report(result.status());
  // Nothing is acknowledged after a failure, of whichever thread.
  if (failure->failed()) return jobs.size();
  if (!result->messages.empty()) transport->Send(std::move(result->messages));
  if (result->event) {
    mailbox->PushEvent(*std::move(result->event));
  } else {
    mailbox->PostAppended(result->ticket, result->jobs);
  }
  return result->jobs;
}

LogWriter::LogWriter(StableStore* store, Transport* transport, Mailbox* mailbox, Failure* failure)
    : Worker("log-writer",
             [=](std::span<LogJob> jobs) { return WriteAndReport(jobs, store, transport, mailbox, failure); }) {}

}  // namespace keel::raft
