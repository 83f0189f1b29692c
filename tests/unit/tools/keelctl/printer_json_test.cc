#include "tools/keelctl/printer_json.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <sstream>
#include <string>

namespace keel::ctl {
namespace {

// A double cannot hold this id exactly; jq would turn it into 7587886263478124500.
constexpr int64_t kLease = 0x694d9ce51b3ff0e1;

template <typename Print>
nlohmann::json Printed(bool hex, const Print& print) {
  std::ostringstream out;
  print(*MakeJsonPrinter({.hex = hex}, out));
  return nlohmann::json::parse(out.str());
}

TEST(PrinterJsonTest, WithHexEveryIdIsThereAsTextToo) {
  const ResponseHeader header = {.cluster_id = 0xcdf818194e3a8c32, .member_id = 0x8e9e05c52164694d, .revision = 7};
  const auto get = [&](Printer& printer) {
    printer.Get({.header = header, .kvs = {{.key = "k", .lease = kLease}}, .count = 1}, {});
  };
  const nlohmann::json with = Printed(true, get);
  EXPECT_EQ(with["kvs"][0]["lease"], kLease);
  EXPECT_EQ(with["kvs"][0]["lease_hex"], "694d9ce51b3ff0e1");
  EXPECT_EQ(with["header"]["member_id_hex"], "8e9e05c52164694d");
  EXPECT_EQ(with["header"]["cluster_id_hex"], "cdf818194e3a8c32");
  EXPECT_FALSE(Printed(false, get)["kvs"][0].contains("lease_hex"));

  const nlohmann::json list =
      Printed(true, [&](Printer& printer) { printer.LeaseList({.header = header, .leases = {kLease, 1}}); });
  EXPECT_EQ(list["leases"][0]["id_hex"], "694d9ce51b3ff0e1");
  EXPECT_EQ(list["leases"][1]["id_hex"], "0000000000000001");
  const nlohmann::json granted =
      Printed(true, [&](Printer& printer) { printer.LeaseGrant({.header = header, .id = kLease}); });
  EXPECT_EQ(granted["ID"], kLease);
  EXPECT_EQ(granted["ID_hex"], "694d9ce51b3ff0e1");
}

}  // namespace
}  // namespace keel::ctl
