#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/time/clock.h"
#include "keel/coro.h"
#include "keel/testing.h"
#include "tests/support/eventually.h"
#include "tests/support/paths.h"

namespace keel::library_test {

using absl::OkStatus;
using absl::StatusCode;
using ::testing::HasSubstr;
using testing::LocalMember;

// Gives each test a member, a client and a session. value() fails the test by throwing.
class LibraryTest : public ::testing::Test {
 protected:
  std::unique_ptr<Client> Connect(const Hooks& hooks = {}) {
    return member->Connect({.timeout = absl::Minutes(1), .reconnect_patience = absl::Minutes(1), .hooks = hooks})
        .value();
  }
  static std::unique_ptr<Session> Open(Client& on) { return Session::Open(on, {.timeout = absl::Minutes(1)}).value(); }
  std::vector<LockEntry> Entries(std::string_view name = "l") { return ReadLockQueue(*client, name).value(); }
  void AwaitEntries(size_t count) {
    EXPECT_TRUE(Eventually([&] { return Entries().size() == count; }));
  }

  std::unique_ptr<LocalMember> member = LocalMember::Start({.keeld = KEELD_PATH, .root_password = "pw"}).value();
  std::unique_ptr<Client> client = Connect();
  std::unique_ptr<Session> session = Open(*client);
  CoClient co{*client};
};

}  // namespace keel::library_test
