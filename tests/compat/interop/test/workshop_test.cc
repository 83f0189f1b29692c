#include "tests/compat/interop/workshop.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/support/temp_dir.h"

namespace keel::interop {
namespace {

std::string OutcomeOfBuilding(ClientProgram program) {
  const TempDir sources;
  const TempDir dir;
  program.locks = {"lock"};
  const absl::StatusOr<BuildOutcome> outcome = Workshop(program, sources.path(), dir.path()).Build();
  if (!outcome.ok()) return "failed";
  return outcome->skipped ? "skipped" : "built";
}

ClientProgram::Command Shell(const std::string& script) { return {"sh", "-c", script}; }

TEST(WorkshopTest, OnlyAMissingToolchainOrRegistrySkips) {
  EXPECT_EQ(OutcomeOfBuilding({.needs = {"sh"}, .download = {Shell("true")}, .compile = {Shell("true")}}), "built");
  EXPECT_EQ(OutcomeOfBuilding({.needs = {"no-such-compiler"}}), "skipped");
  EXPECT_EQ(OutcomeOfBuilding({.download = {Shell("echo Connection refused >&2; false")}}), "skipped");
  EXPECT_EQ(OutcomeOfBuilding({.download = {Shell("echo checksum mismatch >&2; false")}}), "failed");
  EXPECT_EQ(OutcomeOfBuilding({.compile = {Shell("echo timed out >&2; exit 124")}}), "failed");
}

}  // namespace
}  // namespace keel::interop
