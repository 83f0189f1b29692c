#include "tools/keelctl/backup/snapshot_output.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <thread>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "client/src/snapshot_file.h"
#include "server/upkeep/archive/age/stream.h"
#include "server/upkeep/archive/s3/objects.h"
#include "storage/disk.h"

namespace keel::ctl {
namespace {

namespace age = server::archive::age;
namespace s3 = server::archive::s3;
using server::archive::ChunkSink;

absl::Status DrainPipe(int fd, ChunkSink sink) {
  std::string buffer(64u << 10, '\0');
  while (true) {
    const ssize_t got = read(fd, buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return storage::ErrnoStatus(errno, "read the snapshot");
    if (got == 0) return absl::OkStatus();
    KEEL_RETURN_IF_ERROR(sink(std::string_view(buffer.data(), static_cast<size_t>(got))));
  }
}

// Lets `produce` write into a pipe, which another thread passes to `sink`.
absl::Status ProduceInto(SnapshotProducer produce, ChunkSink sink) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) return storage::ErrnoStatus(errno, "make a pipe");
  // A sink that fails stops the producer by closing the pipe.
  const auto handler = std::signal(SIGPIPE, SIG_IGN);
  absl::Status consumed;
  std::thread consumer([&] {
    consumed = DrainPipe(ends[0], sink);
    close(ends[0]);
  });
  const absl::Status produced = produce(absl::StrCat("/dev/fd/", ends[1]));
  close(ends[1]);
  consumer.join();
  std::signal(SIGPIPE, handler);
  return consumed.ok() ? produced : consumed;
}

absl::Status ProduceFor(const std::vector<age::Recipient>& recipients, SnapshotProducer produce, ChunkSink sink) {
  if (recipients.empty()) return ProduceInto(produce, sink);
  KEEL_ASSIGN_OR_RETURN(age::Encryptor encryptor, age::Encryptor::Create(recipients));
  KEEL_RETURN_IF_ERROR(ProduceInto(produce, [&](std::string_view plain) { return encryptor.Append(plain, sink); }));
  return encryptor.Finish(sink);
}

}  // namespace

absl::Status CheckSnapshotOutput(const std::string& target, const std::vector<std::string>& recipients) {
  if (s3::IsUrl(target)) KEEL_RETURN_IF_ERROR(s3::ParseObject(target).status());
  const absl::Status parsed = age::ParseRecipients(recipients).status();
  return parsed.ok() ? parsed : absl::InvalidArgumentError(absl::StrCat("--recipient: ", parsed.message()));
}

absl::Status WriteSnapshot(const std::string& target, const std::vector<std::string>& recipients,
                           SnapshotProducer produce) {
  KEEL_ASSIGN_OR_RETURN(const std::vector<age::Recipient> keys, age::ParseRecipients(recipients));
  if (s3::IsUrl(target)) {
    KEEL_ASSIGN_OR_RETURN(const s3::Address object, s3::ParseObject(target));
    s3::Session session;
    s3::Upload upload(session, object);
    KEEL_RETURN_IF_ERROR(ProduceFor(keys, produce, [&upload](std::string_view bytes) { return upload.Append(bytes); }));
    return upload.Finish();
  }
  if (keys.empty()) return produce(target);
  client::SnapshotFile file(target);
  KEEL_RETURN_IF_ERROR(file.Open());
  KEEL_RETURN_IF_ERROR(ProduceFor(keys, produce, [&file](std::string_view bytes) { return file.Append(bytes); }));
  return file.Commit();
}

}  // namespace keel::ctl
