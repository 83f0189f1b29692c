#pragma once

// Lets RocksDB read and write the files of storage/encryption/data_file.h. It uses the file classes of RocksDB's
// encrypted file system. That file system as a whole does not fit, because it cannot mix plain and encrypted files.

#include <memory>

#include "rocksdb/env.h"
#include "rocksdb/file_system.h"

namespace keel::storage {

// Returns the machine's file system, with encryption wherever a KeyScope applies.
const std::shared_ptr<rocksdb::FileSystem>& EncryptedFiles();
// Returns an environment over EncryptedFiles(). It is never destroyed.
rocksdb::Env* EncryptedEnv();

}  // namespace keel::storage
