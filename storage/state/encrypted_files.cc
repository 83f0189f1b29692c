#include "storage/state/encrypted_files.h"

#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <optional>
#include <system_error>
#include <utility>

#include "rocksdb/env_encryption.h"
#include "storage/encryption/data_file.h"
#include "storage/state/table_tail.h"

namespace keel::storage {
namespace {

using rocksdb::FileOptions;
using rocksdb::IODebugContext;
using rocksdb::IOStatus;

// RocksDB passes offsets in the stored file, envelope included.
class DataKeyStream final : public rocksdb::BlockAccessCipherStream {
 public:
  explicit DataKeyStream(const DataKey& key) : key_(key) {}

  size_t BlockSize() override { return 1; }
  rocksdb::Status Encrypt(uint64_t offset, char* bytes, size_t size) override {
    key_.Apply(offset, bytes, size);
    return rocksdb::Status::OK();
  }
  rocksdb::Status Decrypt(uint64_t offset, char* bytes, size_t size) override { return Encrypt(offset, bytes, size); }

 private:
  void AllocateScratch(std::string&) override {}
  rocksdb::Status EncryptBlock(uint64_t index, char* bytes, char*) override { return Encrypt(index, bytes, 1); }
  rocksdb::Status DecryptBlock(uint64_t index, char* bytes, char*) override { return Decrypt(index, bytes, 1); }

  const DataKey key_;
};

std::shared_ptr<const Keyring> KeysOfFile(const std::string& path) {
  return HoldsUserData(path) ? KeysFor(path) : nullptr;
}

template <typename Encrypted, typename File>
void AddCipher(const DataKey& key, std::unique_ptr<File>* file) {
  *file = std::make_unique<Encrypted>(std::move(*file), std::make_unique<DataKeyStream>(key), kEnvelopeBytes);
}

// An error of the read is left to RocksDB, which meets it next.
IOStatus CheckTableTail(const std::string& path, const rocksdb::FSRandomAccessFile& file, uint64_t bytes) {
  // A scrub reads with direct I/O, so the buffer and the offset are aligned.
  alignas(kTableTailBytes) char buffer[2 * kTableTailBytes];
  const uint64_t offset = (std::max(bytes, kTableTailBytes) / kTableTailBytes - 1) * kTableTailBytes;
  rocksdb::Slice tail;
  const bool is_read =
      file.Read(offset, sizeof buffer, {}, &tail, buffer, nullptr).ok() && offset + tail.size() == bytes;
  if (!is_read || !HasDamagedTail(tail.ToStringView(), bytes)) return IOStatus::OK();
  return IOStatus::Corruption("the footer or the properties are damaged in " + path);
}

class EncryptingFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  EncryptingFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  const char* Name() const override { return "KeelEncryptedFiles"; }

  IOStatus NewSequentialFile(const std::string& path, const FileOptions& options,
                             std::unique_ptr<rocksdb::FSSequentialFile>* file, IODebugContext* context) override {
    std::optional<DataKey> key;
    IOStatus status = ReadKey(path, options, &key);
    if (status.ok()) status = target()->NewSequentialFile(path, options, file, context);
    if (!status.ok() || !key.has_value()) return status;
    status = (*file)->Skip(kEnvelopeBytes);
    AddCipher<rocksdb::EncryptedSequentialFile>(*key, file);
    return status;
  }

  IOStatus NewRandomAccessFile(const std::string& path, const FileOptions& options,
                               std::unique_ptr<rocksdb::FSRandomAccessFile>* file, IODebugContext* context) override {
    std::optional<DataKey> key;
    IOStatus status = ReadKey(path, options, &key);
    if (status.ok()) status = target()->NewRandomAccessFile(path, options, file, context);
    if (status.ok() && key.has_value()) AddCipher<rocksdb::EncryptedRandomAccessFile>(*key, file);
    uint64_t bytes = 0;
    if (!status.ok() || !path.ends_with(".sst") || !target()->GetFileSize(path, {}, &bytes, context).ok())
      return status;
    return CheckTableTail(path, **file, bytes - (key.has_value() ? kEnvelopeBytes : 0));
  }

  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<rocksdb::FSWritableFile>* file, IODebugContext* context) override {
    file->reset();  // The file of an earlier attempt may truncate the new one when it closes.
    IOStatus status = target()->NewWritableFile(path, options, file, context);
    const std::shared_ptr<const Keyring> keys = KeysOfFile(path);
    if (!status.ok() || keys == nullptr) return status;
    const std::optional<MasterKey>& master = keys->current;
    if (!master.has_value()) return status;
    const DataKey key = DataKey::Generate();
    status = (*file)->Append(EncodeEnvelope(*master, key), options.io_options, context);
    AddCipher<rocksdb::EncryptedWritableFile>(key, file);
    return status;
  }

  // Appending to a file whose torn end was cut off would use its key stream twice. RocksDB begins a new manifest at
  // every open, so it has no need to.
  IOStatus ReopenWritableFile(const std::string& path, const FileOptions& options,
                              std::unique_ptr<rocksdb::FSWritableFile>* file, IODebugContext* context) override {
    if (KeysOfFile(path) != nullptr) return IOStatus::IOError(path, "an encrypted file cannot be reopened for writing");
    return target()->ReopenWritableFile(path, options, file, context);
  }

  // RocksDB's own method takes a lack of rights for a missing file, and RocksDB then makes a new database over the old
  // one. On most other errors it aborts. Every database uses this file system, with or without keys.
  IOStatus FileExists(const std::string& path, const rocksdb::IOOptions& /*options*/,
                      IODebugContext* /*context*/) override {
    if (::access(path.c_str(), F_OK) == 0) return IOStatus::OK();
    return errno == ENOENT ? IOStatus::NotFound() : IOStatus::IOError(path, std::generic_category().message(errno));
  }

  // The same goes for a directory.
  IOStatus GetChildren(const std::string& dir, const rocksdb::IOOptions& options, std::vector<std::string>* names,
                       IODebugContext* context) override {
    IOStatus status = target()->GetChildren(dir, options, names, context);
    if (!status.IsNotFound() || FileExists(dir, options, context).IsNotFound()) return status;
    return IOStatus::IOError(dir, std::generic_category().message(EACCES));
  }

  IOStatus GetFileSize(const std::string& path, const rocksdb::IOOptions& options, uint64_t* size,
                       IODebugContext* context) override {
    IOStatus status = target()->GetFileSize(path, options, size, context);
    if (!status.ok() || *size < kEnvelopeBytes) return status;
    std::optional<DataKey> key;
    status = ReadKey(path, FileOptions(), &key);
    if (key.has_value()) *size -= kEnvelopeBytes;
    return status;
  }

 private:
  // Leaves `key` empty if the file is plain.
  IOStatus ReadKey(const std::string& path, const FileOptions& options, std::optional<DataKey>* key) {
    const std::shared_ptr<const Keyring> keys = KeysOfFile(path);
    if (keys == nullptr) return IOStatus::OK();
    std::unique_ptr<rocksdb::FSRandomAccessFile> file;
    IOStatus status = target()->NewRandomAccessFile(path, options, &file, nullptr);
    alignas(kEnvelopeBytes) char buffer[kEnvelopeBytes];  // A scrub reads with direct I/O.
    rocksdb::Slice head;
    if (status.ok()) status = file->Read(0, sizeof buffer, options.io_options, &head, buffer, nullptr);
    if (!status.ok()) return status;
    const absl::StatusOr<std::optional<DataKey>> opened = OpenEnvelope(path, {head.data(), head.size()}, *keys);
    if (opened.ok()) {
      *key = *opened;
      return status;
    }
    const std::string message(opened.status().message());
    return absl::IsDataLoss(opened.status()) ? IOStatus::Corruption(message) : IOStatus::IOError(message);
  }
};

}  // namespace

const std::shared_ptr<rocksdb::FileSystem>& EncryptedFiles() {
  static const auto* const files = new std::shared_ptr<rocksdb::FileSystem>(std::make_shared<EncryptingFileSystem>());
  return *files;
}

rocksdb::Env* EncryptedEnv() {
  static rocksdb::Env* const env = rocksdb::NewCompositeEnv(EncryptedFiles()).release();
  return env;
}

}  // namespace keel::storage
