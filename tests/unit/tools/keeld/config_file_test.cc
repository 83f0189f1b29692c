#include "tools/keeld/config_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "tools/keeld/flags.h"

namespace keel::keeld {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Pair;

TEST(ConfigFileTest, KeysAreFlagNames) {
  const auto file = ParseConfigFile(
      "# A member.\n"
      "name: n1\n"
      "heartbeat-interval: 50\n"
      "log-outputs: [stderr, /tmp/x]\n"
      "strict-reconfig-check: true\n"
      "data-dir:\n"
      "grpc-keepalive-timeout: 5000000000\n");
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_THAT(file->settings,
              ElementsAre(Pair("name", "n1"), Pair("heartbeat-interval", "50"), Pair("log-outputs", "stderr,/tmp/x"),
                          Pair("strict-reconfig-check", "true"), Pair("grpc-keepalive-timeout", "5000000000ns")));
}

TEST(ConfigFileTest, BlocksStandForTheirFlags) {
  const auto file = ParseConfigFile(
      "client-transport-security: {cert-file: /c, allowed-hostname: [a, b]}\n"
      "peer-transport-security:\n"
      "  cert-file: /p\n"
      "  allowed-cn: x\n"
      "socket-options: {reuse-port: true}\n");
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_THAT(file->settings, ElementsAre(Pair("cert-file", "/c"), Pair("client-cert-allowed-hostname", "a,b"),
                                          Pair("peer-cert-file", "/p"), Pair("peer-cert-allowed-cn", "x"),
                                          Pair("socket-reuse-port", "true")));
}

TEST(ConfigFileTest, KeysMayBeInCapitalsAndBlocksNested) {
  const auto file = ParseConfigFile(
      "Data-Dir: /d\n"
      "ELECTION-TIMEOUT: 1_000\n"
      "grpc-keepalive-timeout: 5e9\n"
      "Peer-Transport-Security: {Auto-TLS: off}\n"
      "discovery-config: {client: {endpoints: [a, b], auth: {username: u}}}\n");
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_THAT(file->settings, ElementsAre(Pair("data-dir", "/d"), Pair("election-timeout", "1_000"),
                                          Pair("grpc-keepalive-timeout", "5000000000ns"), Pair("peer-auto-tls", "off"),
                                          Pair("discovery-endpoints", "a,b"), Pair("discovery-user", "u")));
  EXPECT_THAT(file->unknown_keys, IsEmpty());
}

TEST(ConfigFileTest, ASettingThatIsWrittenWronglyIsNotLost) {
  EXPECT_THAT(ParseConfigFile("name:\u00a0n1\n")->settings, ElementsAre(Pair("name", "n1")));
  for (const char* slip : {"name:n1\n", "name=n1\n", "name: \"n1\nmax-txn-ops: 1\n", "---\nname: n1\n",
                           "client-transport-security:\n  cert-file: a\n  trusted-ca-file:ca.crt\n",
                           "client-transport-security: {trusted-ca-file:ca.crt}\n",
                           "client-transport-security: {trusted_ca_file: ca.crt}\n",
                           "peer-transport-security: {peer-trusted-ca-file: ca.crt}\n", "allowed-cn: n1\n"}) {
    EXPECT_THAT(ParseConfigFile(absl::StrCat("data-dir: /d\n", slip)).status().ToString(), HasSubstr("line ")) << slip;
  }
  EXPECT_THAT(ParseConfigFile("# K\xf6ln\nname: n1 # \xe4\n").value().settings, ElementsAre(Pair("name", "n1")));
  EXPECT_THAT(ParseConfigFile("x: &tls {trusted-ca-file: c}\npeer-transport-security: {<<: *tls}").value().settings,
              ElementsAre(Pair("peer-trusted-ca-file", "c")));
}

TEST(ConfigFileTest, WhatCommonParsersReadIsReadWithAWarning) {
  const ConfigFile file = ParseConfigFile("name: \"n1\"# first\n").value();
  EXPECT_THAT(file.settings, ElementsAre(Pair("name", "n1")));
  EXPECT_THAT(file.warning, HasSubstr("line 1"));
}

TEST(ConfigFileTest, AFileWithoutASettingIsWarnedOf) {
  const std::string path = absl::StrCat(::testing::TempDir(), "keel-no-setting-", getpid(), ".yaml");
  std::ofstream(path) << "# name: n1\n";
  const auto line = ParseCommandLine({"--config-file", path}, {});
  std::remove(path.c_str());
  ASSERT_TRUE(line.ok()) << line.status();
  EXPECT_THAT(line->warnings, ElementsAre(HasSubstr("holds no setting"), HasSubstr("are ignored")));
}

TEST(ConfigFileTest, DurationsTakeUnitsAndAForgottenOneRemovesNothing) {
  for (const std::string name : {"archive-retention", "remove-dead-after", "stabilization-time"}) {
    const auto read = [&](const char* value) { return ParseConfigFile(name + ": " + value); };
    EXPECT_THAT(read("168h").value().settings, ElementsAre(Pair(name, "168h")));
    EXPECT_THAT(read("168ns").value().settings, ElementsAre(Pair(name, "168ns")));
    EXPECT_THAT(read("0").value().settings, ElementsAre(Pair(name, "0ns")));
    EXPECT_THAT(read("60000000000").value().settings, ElementsAre(Pair(name, "60000000000ns")));
    for (const char* const slip : {"168", "'168'", "604800"}) {
      EXPECT_THAT(std::string(read(slip).status().message()), HasSubstr("would mean nanoseconds; add the unit"));
    }
  }
  EXPECT_FALSE(ParseConfigFile("archive-retention: 31536000000").ok()) << "a year in milliseconds";
}

TEST(ConfigFileTest, WhatIsNotUnderstoodIsNamed) {
  EXPECT_THAT(std::string(ParseConfigFile("grpc-keepalive-timeout: 5 days").status().message()),
              HasSubstr("grpc-keepalive-timeout: '5 days' is no duration; write it like"));
  EXPECT_THAT(std::string(ParseConfigFile("name: [unclosed").status().message()), HasSubstr("line"));
  EXPECT_FALSE(ParseConfigFile("just words").ok());
  EXPECT_FALSE(ParseConfigFile("name: {a: b}").ok());
  EXPECT_THAT(ParseConfigFile("")->settings, IsEmpty());
}

TEST(ConfigFileTest, ATypoThatPutsDataAtRiskIsRefused) {
  EXPECT_THAT(std::string(ParseConfigFile("dril: true").status().message()), HasSubstr("write 'drill'"));
  const std::string path = absl::StrCat(::testing::TempDir(), "keel-typo-", getpid(), ".yaml");
  const auto check = [&path](const char* text) {
    std::ofstream(path) << text;
    return std::string(ParseCommandLine({"--config-file", path, "--check"}, {}).status().message());
  };
  EXPECT_THAT(check("datadir: /var/lib/keel\n"), HasSubstr("would ignore datadir; write data-dir"));
  EXPECT_THAT(check("encryption-key: k\n"), HasSubstr("write encryption-key-file"));
  EXPECT_THAT(check("archive-retension: 168h\n"), HasSubstr("write archive-retention"));
  EXPECT_THAT(check("wal-directory: /mnt/log\n"), HasSubstr("write wal-dir"));
  EXPECT_THAT(check("ETCD_DATA_DIR: /var/lib/keel\n"), HasSubstr("write data-dir"));
  EXPECT_EQ(check("log-levels: info\n"), "");
  std::remove(path.c_str());
}

TEST(ConfigFileTest, AnUnknownBlockHidesNoSettingButMayHoldAnAnchor) {
  const auto error = [](const char* text) { return std::string(ParseConfigFile(text).status().message()); };
  EXPECT_THAT(error("options: {drill: true}"), HasSubstr("write 'drill'"));
  EXPECT_THAT(error("keel:\n  auth:\n    root-password-file: p"), HasSubstr("restricts access"));
  EXPECT_EQ(error("tls: &tls {client-cert-auth: true}\npeer-transport-security: *tls"), "");
  EXPECT_THAT(ParseConfigFile("shared: {dir: &dir d, other: 1}\ndata-dir: *dir").value().unknown_keys,
              ElementsAre("shared", "shared.other"));
}

TEST(ConfigFileTest, ARetentionThatIsIgnoredRemovesNothing) {
  const std::string path = absl::StrCat(::testing::TempDir(), "keel-retention-", getpid(), ".yaml");
  const auto hours = [&path](const char* text, std::vector<std::string> args = {}, const Environment& variables = {}) {
    std::ofstream(path) << "archive-dir: a\n" << text;
    args.push_back(*text != '\0' ? "--config-file=" + path : "--archive-dir=a");
    return absl::ToInt64Hours(ParseCommandLine(args, variables).value().config.archive_retention);
  };
  for (const char* const text :
       {"archive-retension: 720h", "archive: {retention: 720h}", "archive-keep: 30", "backup-retention: 720h",
        "backup: {archive-retention: 720h}", "archive-retention: 720h\narchive-retention: 1h"})
    EXPECT_EQ(hours(text), 0) << text;
  EXPECT_EQ(hours("name: n", {"--archive-retention=720h"}), 0);
  EXPECT_EQ(hours("name: n", {}, {{"ETCD_ARCHIVE_RETENTION", "720h"}}), 0);
  for (const char* const name : {"ETCD_ARCHIVE_RETENTON", "KEEL_ARCHIVE_RETENTION", "KEELD_ARCHIVE_RETENTION"}) {
    EXPECT_EQ(hours("", {}, {{name, "720h"}}), 0) << name;
    EXPECT_EQ(hours("", {"--archive-retention=720h"}, {{name, "720h"}}), 720) << name;
  }
  EXPECT_EQ(hours("archive-retention: 720h", {"--archive-retention=1h"}), 720);
  EXPECT_EQ(hours("log-levels: info", {}, {{"ETCD_AUTO_COMPACTION_RETENTION", "1h"}}), 168);
  EXPECT_EQ(hours("", {}, {{"KEEL_ARCHIVE", "a"}}), 168);
  EXPECT_EQ(hours("", {}, {{"KEEL_DEFAULT_ARCHIVE_RETENTION", "720h"}}), 720);
  std::remove(path.c_str());
}

TEST(ConfigFileTest, AnEmptyMemberDoesNotStartPastAnIgnoredSettingThatLeadsToItsData) {
  const std::string dir = absl::StrCat(::testing::TempDir(), "keel-restore-", getpid());
  const std::string path = dir + "/settings.yaml";
  std::filesystem::create_directory(dir);
  const auto error = [&](const char* text, std::vector<std::string> args, const Environment& variables = {}) {
    std::ofstream(path) << "data-dir: " << dir << "\n" << text;
    args.push_back(*text != '\0' ? "--config-file=" + path : "--data-dir=" + dir);
    return std::string(ParseCommandLine(args, variables).status().message());
  };
  EXPECT_THAT(error("name: n", {"--restore-from=b"}), HasSubstr("--restore-from would be ignored"));
  EXPECT_THAT(error("name: n", {}, {{"ETCD_RESTORE_FROM", "b"}}), HasSubstr("restore-from into " + path));
  EXPECT_THAT(error("restore_from: b", {}), HasSubstr("restore_from would be ignored"));
  EXPECT_THAT(error("", {}, {{"ETCD_RESTORE_FORM", "b"}}), HasSubstr("write ETCD_RESTORE_FROM"));
  EXPECT_EQ(error("restore-from: b", {"--restore-from=b"}), "");
  for (const auto& [text, meant] : {std::pair("archive_dir: a", "archive-dir"),
                                    {"archive: {dir: a}", "archive-dir"},
                                    {"peer-transport-security: {archive-dir: a}", "archive-dir"},
                                    {"restore: b", "restore-from"},
                                    {"joins: h", "join"},
                                    {"cluster: {join: h}", "join"},
                                    {"recovery: [{restore-from: b}]", "restore-from"},
                                    {"initial_cluster: n=http://h:1", "initial-cluster"},
                                    {"initial-cluster-stat: existing", "initial-cluster-state"}})
    EXPECT_THAT(error(text, {}), HasSubstr(absl::StrCat("write ", meant, " into"))) << text;
  EXPECT_THAT(error("name: n", {"--archive-dir=a"}), HasSubstr("--archive-dir would be ignored"));
  EXPECT_THAT(error("", {}, {{"ETCD_CONFIGFILE", path}}), HasSubstr("write ETCD_CONFIG_FILE"));
  EXPECT_THAT(error("", {"--wal-dir", "--initial-cluster-state=existing"}), HasSubstr("--wal-dir lacks a value"));
  EXPECT_THAT(error("initial: {cluster-state: existing}", {}), HasSubstr("write initial-cluster-state"));
  EXPECT_EQ(error("metadata: {owner: ops}\nbackup: {restore: false}", {}), "");
  EXPECT_THAT(error("", {}, {{"KEEL_JOIN", "h"}}), HasSubstr("write ETCD_JOIN"));
  EXPECT_THAT(std::string(ParseCommandLine({}, {{"ETCD_DATADIR", dir}}).status().message()),
              HasSubstr("write ETCD_DATA_DIR"));
  EXPECT_EQ(error("", {"--archive-dir=a"}, {{"KEEL_ARCHIVE_DIR", "a"}, {"KEEL_DATA_DIR", dir}}), "");
  EXPECT_EQ(error("", {"--check"}, {{"ETCD_SSL_DIR", "s"}, {"KEEL_JOBS", "2"}, {"KEEL_ARCHIVES", "a"}}), "");
  EXPECT_EQ(error("name: n", {}, {{"ETCD_INITIAL_CLUSTER", "n=http://h:1"}}), "");
  std::ofstream(dir + "/MEMBER") << "anything";
  EXPECT_EQ(error("name: n", {"--restore-from=b"}), "");
  EXPECT_EQ(error("archive_dir: a", {}), "");
  EXPECT_EQ(error("", {"--zone", "--log-level=info"}), "");
  for (const char* const flag : {"--drill", "--root-password-file=p"})
    EXPECT_THAT(error("", {"--zone", flag}), HasSubstr("--zone lacks a value"));
  std::filesystem::remove_all(dir);
}

TEST(ConfigFileTest, AMistypedDrillVariableStartsNoMember) {
  for (const char* const name : {"ETCD_DRIL", "KEEL_DRILL", "KEELD_DRILL"}) {
    EXPECT_THAT(std::string(ParseCommandLine({}, {{name, "true"}}).status().message()), HasSubstr("write ETCD_DRILL"));
    EXPECT_TRUE(ParseCommandLine({"--drill"}, {{name, "true"}}).ok());
    EXPECT_TRUE(ParseCommandLine({}, {{name, "false"}}).ok());
  }
}

TEST(ConfigFileTest, AMistypedKeyIsWarnedOfByName) {
  const std::string path = absl::StrCat(::testing::TempDir(), "keel-mistyped-", getpid(), ".yaml");
  std::ofstream(path) << "name: n1\nwal_dir: /var/lib/keel\nsocket-options: {reuse_port: true}\nempty:\n";
  const auto line = ParseCommandLine({"--config-file", path}, {});
  EXPECT_THAT(std::string(ParseCommandLine({"--config-file", path, "--check"}, {}).status().message()),
              HasSubstr("would ignore wal_dir; write wal-dir"));
  std::remove(path.c_str());
  ASSERT_TRUE(line.ok()) << line.status();
  EXPECT_EQ(line->config.name, "n1");
  EXPECT_THAT(line->warnings, ElementsAre(absl::StrCat("unrecognized key in ", path, ": wal_dir"),
                                          absl::StrCat("unrecognized key in ", path, ": socket-options.reuse_port"),
                                          HasSubstr("other flags and environment variables are ignored")));
}

TEST(ConfigFileTest, ReplacesFlagsAndEnvironment) {
  const std::string path = absl::StrCat(::testing::TempDir(), "keel-config-", getpid(), ".yaml");
  std::ofstream(path) << "name: filed\nelection-timeout: 2000\n";
  for (const bool by_flag : {true, false}) {
    const auto line = by_flag ? ParseCommandLine({"--config-file", path, "--name=flagged"}, {{"ETCD_NAME", "x"}})
                              : ParseCommandLine({"--name=flagged"}, {{"ETCD_CONFIG_FILE", path}});
    ASSERT_TRUE(line.ok()) << line.status();
    EXPECT_EQ(line->config.name, "filed");
    EXPECT_EQ(line->config.election_ms, 2000);
  }
  std::ofstream(path) << "discovery-token: example.com\n";
  EXPECT_EQ(ParseCommandLine({"--config-file", path}, {}).status().code(), absl::StatusCode::kFailedPrecondition);
  std::remove(path.c_str());
}

}  // namespace
}  // namespace keel::keeld
