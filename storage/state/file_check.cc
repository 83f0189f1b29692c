#include "storage/state/file_check.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rocksdb/sst_file_reader.h"
#include "storage/state/encrypted_files.h"
#include "storage/state/rocks_engine.h"

namespace keel::storage {

absl::Status CheckStateFile(const std::string& path) {
  if (!absl::EndsWith(path, ".sst")) return absl::OkStatus();
  rocksdb::Options options;
  options.env = EncryptedEnv();
  rocksdb::SstFileReader reader(options);
  rocksdb::Status status = reader.Open(path);
  if (status.ok()) status = reader.VerifyChecksum();
  return FromRocks(status, absl::StrCat("check of ", path));
}

}  // namespace keel::storage
