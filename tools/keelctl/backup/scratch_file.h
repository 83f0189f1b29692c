#pragma once

#include <stdlib.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "storage/disk.h"

namespace keel::ctl {

// Returns a name in $TMPDIR for mkstemp() or mkdtemp().
inline std::string ScratchTemplate() {
  const char* const dir = getenv("TMPDIR");
  return absl::StrCat(dir != nullptr && *dir != '\0' ? dir : "/tmp", "/keelctl-XXXXXX");
}

using ScratchFile = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

// Opens a temporary file that has no name, so that no keys or values are left behind if the process is killed.
inline absl::StatusOr<ScratchFile> OpenScratchFile() {
  std::string path = ScratchTemplate();
  const int descriptor = mkstemp(path.data());
  if (descriptor < 0) return storage::ErrnoStatus(errno, absl::StrCat("create ", path, " (TMPDIR)"));
  unlink(path.c_str());
  ScratchFile file(fdopen(descriptor, "w+"), std::fclose);
  if (file != nullptr) return file;
  const int error = errno;
  close(descriptor);
  return storage::ErrnoStatus(error, absl::StrCat("open ", path));
}

}  // namespace keel::ctl
