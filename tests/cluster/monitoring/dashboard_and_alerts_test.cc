// The files of packaging/monitoring: promtool accepts them, and they name only what real members export.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <fstream>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "document/json.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/cluster/monitoring/fake_collector.h"
#include "tests/cluster/monitoring/query_check.h"
#include "tests/support/paths.h"

namespace keel::test {
namespace {

const std::string kAlertsFile = SourcePath("packaging/monitoring/alerts.yaml");
const std::string kDashboardFile = SourcePath("packaging/monitoring/dashboard.json");
const std::string kAlertTestsFile = SourcePath("tests/cluster/monitoring/alerts_test.yaml");

struct NamedQuery {
  std::string owner;  // The name of the alert, panel or variable that has this query.
  std::string expression;
  std::string text;  // A template that may use the result's labels, such as "{{instance}}".
};

std::vector<NamedQuery> AlertQueries() {
  std::vector<NamedQuery> queries;
  const nlohmann::json alerts = document::ReadYaml(ReadFile(kAlertsFile)).value().front();
  for (const auto& group : alerts["groups"]) {
    for (const auto& rule : group["rules"]) {
      queries.push_back({rule["alert"].get<std::string>(), rule["expr"].get<std::string>(),
                         rule["annotations"]["summary"].get<std::string>()});
    }
  }
  return queries;
}

// Returns the queries with their variables replaced, as Grafana sends them.
std::vector<NamedQuery> DashboardQueries() {
  const nlohmann::json dashboard = nlohmann::json::parse(ReadFile(kDashboardFile));
  std::vector<NamedQuery> queries;
  for (const nlohmann::json& panel : dashboard.at("panels")) {
    if (panel.at("type") == "row") continue;
    for (const nlohmann::json& target : panel.at("targets")) {
      queries.push_back({panel.at("title"), target.at("expr"), target.at("legendFormat")});
    }
  }
  for (const nlohmann::json& variable : dashboard.at("templating").at("list")) {
    if (variable.at("type") != "query") continue;
    const std::string query = variable.at("query");  // "label_values(selector, label)"
    const size_t open = query.find('(');
    const size_t comma = query.rfind(", ");
    queries.push_back({variable.at("name"), query.substr(open + 1, comma - open - 1),
                       "{{" + query.substr(comma + 2, query.size() - comma - 3) + "}}"});
  }
  for (NamedQuery& query : queries) {
    absl::StrReplaceAll({{"$job", "keel"}, {"$instance", ".*"}, {"$__rate_interval", "1m"}}, &query.expression);
    EXPECT_THAT(query.expression, testing::Not(testing::HasSubstr("$"))) << query.owner;
  }
  return queries;
}

// Runs a program, expects success, and returns its stdout.
std::string OutputOf(const std::vector<std::string>& argv) {
  const auto result = tools::RunCommand({.argv = argv}, absl::Seconds(120));
  if (result.ok() && result->exit_code == 0) return result->out;
  ADD_FAILURE() << argv[0] << " " << argv[1] << ": "
                << (result.ok() ? result->out + result->err : result.status().ToString());
  return "";
}

TEST(AlertRulesTest, EachAlertFiresAndStaysQuietInPromtool) {
  const std::vector<NamedQuery> alerts = AlertQueries();
  EXPECT_THAT(OutputOf({"promtool", "check", "rules", "--lint-fatal", kAlertsFile}),
              testing::HasSubstr(absl::StrCat(alerts.size(), " rules found")));
  OutputOf({"promtool", "test", "rules", kAlertTestsFile});
  std::set<std::string> tested;
  const nlohmann::json cases = document::ReadYaml(ReadFile(kAlertTestsFile)).value().front();
  for (const auto& test : cases["tests"]) tested.insert(test["name"].get<std::string>());
  for (const NamedQuery& alert : alerts) EXPECT_TRUE(tested.contains(alert.owner)) << alert.owner << " has no test";
}

TEST(DashboardTest, EveryQueryParses) {
  nlohmann::json rules = nlohmann::json::array();
  for (const NamedQuery& query : DashboardQueries()) {
    rules.push_back({{"record", absl::StrCat("query", rules.size())}, {"expr", query.expression}});
  }
  ASSERT_FALSE(rules.empty());
  const TempDir dir;
  std::ofstream(dir.path() + "/rules.json") << R"({"groups":[{"name":"dashboard","rules":)" << rules << "}]}";
  EXPECT_THAT(OutputOf({"promtool", "check", "rules", dir.path() + "/rules.json"}),
              testing::HasSubstr(absl::StrCat(rules.size(), " rules found")));
}

TEST(QueryCheckTest, FindsWhatIsNotExported) {
  ExportedSeries exported;
  AddScrape("# HELP a_total x\na_total{code=\"OK\",To=\"7\"} 1\nb 2\n", &exported);
  EXPECT_THAT(UnknownNames(R"(sum by (To, job) (rate(a_total{job="x", code!="OK"}[5m])) > 0.5 and b offset 1h)",
                           "{{To}} {{ $labels.instance }} {{ $value }}", exported),
              testing::IsEmpty());
  EXPECT_THAT(UnknownNames(R"(max by (to) (a_total{code=~"OK|Bad", x="y"}) / c)", "{{u}} {{ $labels.v }}", exported),
              testing::ElementsAre("a_total{code=Bad}", "a_total{x=y}", "series c", "label to", "label u", "label v"));
}

class ExportedSeriesTest : public ClusterTest {};

TEST_F(ExportedSeriesTest, TheDashboardAndTheAlertsNameOnlyWhatAMemberExports) {
  // Start two members with every feature that exports its own metrics.
  const std::string certs = dir_.path() + "/certs";
  OutputOf({KEELCTL_PATH, "cert", "ca", "--dir", certs});
  for (const char* member : {"n1", "n2"}) OutputOf({KEELCTL_PATH, "cert", "member", member, "--dir", certs});
  FakeCollector collector;
  cluster_ = std::make_unique<tools::LocalCluster>(
      NewCluster({.dir = dir_.path(),
                  .members = 2,
                  .extra_flags = {"--archive-dir=" + dir_.path() + "/archive", "--enable-distributed-tracing",
                                  "--distributed-tracing-address=" + collector.address()},
                  .tls_dir = certs}));
  ASSERT_TRUE(cluster_->StartAll().ok());
  const auto ask = [&](const std::string& path, const std::string& body) {
    std::vector<std::string> curl = {"curl",
                                     "-s",
                                     "--cacert",
                                     certs + "/ca.crt",
                                     "--cert",
                                     certs + "/n1.crt",
                                     "--key",
                                     certs + "/n1.key",
                                     cluster_->endpoint(0) + path};
    if (!body.empty()) curl.insert(curl.end(), {"-d", body});
    const auto result = tools::RunCommand({.argv = curl});
    return result.ok() ? result->out : "";
  };
  ASSERT_TRUE(Eventually([&] { return absl::StrContains(ask("/health", ""), "true"); }));
  OutputOf({KEELCTL_PATH, "--endpoints=" + cluster_->endpoint(0), "--command-timeout=30s",
            "--cacert=" + certs + "/ca.crt", "--cert=" + certs + "/n1.crt", "--key=" + certs + "/n1.key", "namespace",
            "set", "/a/", "--max-keys=1"});
  ask("/v3/kv/put", R"({"key":"L2EvYg=="})");  // "/a/b" fills the namespace.
  ASSERT_TRUE(Eventually([&] {
    return absl::StrContains(ask("/v3/maintenance/alarm", R"({"action":"ACTIVATE","alarm":"NOSPACE"})"), "NOSPACE");
  }));
  ExportedSeries exported;
  AddScrape("up 1\n" + ask("/metrics", ""), &exported);

  for (const std::vector<NamedQuery>& queries : {AlertQueries(), DashboardQueries()}) {
    EXPECT_FALSE(queries.empty());
    for (const NamedQuery& query : queries) {
      EXPECT_THAT(UnknownNames(query.expression, query.text, exported), testing::IsEmpty()) << query.owner;
    }
  }
}

}  // namespace
}  // namespace keel::test
