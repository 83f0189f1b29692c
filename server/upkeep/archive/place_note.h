#pragma once

// A host notes on which volume an archive's directory lies, and a recent base in it. Without that note, a bare mount
// point or another volume would pass for the archive, although the real one may have later writes.
//
// The note is a text file in storage::CacheFolder(). It has a storage::VolumePlace and the base's name, and belongs to
// the directory's path, so that a restore heeds it too.

#include <optional>
#include <string>

namespace keel::server::archive {

// Notes a base that `dir` holds. One that is not `is_new` replaces no note that is still true. Failures are ignored.
void NotePlace(const std::string& dir, const std::string& base, bool is_new);

// Returns true if `dir` is not the archive into which this host has written last, or has lost files.
bool LacksNotedBase(const std::string& dir);

// Returns advice for the operator if `dir` lacks both the noted base and the noted volume.
std::optional<std::string> FindMissingVolume(const std::string& dir);

}  // namespace keel::server::archive
