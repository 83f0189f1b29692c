#pragma once

// Hashes and verifies passwords with libcrypt's bcrypt. Each takes tens of milliseconds at the default cost.

#include <string>

#include "absl/status/statusor.h"

namespace keel::server {

inline constexpr int kBcryptCostMin = 4;
inline constexpr int kBcryptCostMax = 31;
inline constexpr int kBcryptCostDefault = 10;

// Returns kUnknown for a password of more than 72 bytes, and kInvalidArgument for one with a zero byte. bcrypt would
// ignore the rest of either.
absl::StatusOr<std::string> HashPassword(const std::string& password, int cost);
bool MatchesHash(const std::string& password, const std::string& hash);

// Overwrites all memory of `secret`, and leaves it empty.
void Wipe(std::string* secret);
// From now on this process leaves no core dump, and only root can read its memory.
void ForbidCoreDumps();

}  // namespace keel::server
