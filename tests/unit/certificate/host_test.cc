#include "certificate/host.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace keel {
namespace {

using ::testing::HasSubstr;

TEST(HostTest, NamesAndAddressesAreTakenAsPeopleWriteThem) {
  constexpr struct {
    const char* typed;
    const char* host;
  } kCases[] = {{"10.0.0.1", "10.0.0.1"},           {"::1", "::1"},       {"[0:0::1]", "::1"},
                {"2001:DB8::1", "2001:db8::1"},     {"n1", "n1"},         {"n1.example.com", "n1.example.com"},
                {"*.example.com", "*.example.com"}, {"keel_1", "keel_1"}, {"1a.example", "1a.example"}};
  for (const auto& [typed, host] : kCases) {
    const auto parsed = ParseHost(typed);
    EXPECT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed.value_or(""), host);
  }
}

TEST(HostTest, OthersAreRefusedWithWhatToWriteInstead) {
  const struct {
    std::string typed;
    const char* why;
  } kCases[] = {{"", "neither a host name nor an IP address"},
                {"10.0.0.256", "neither a host name nor an IP address"},
                {"a b", "neither"},
                {"-a", "neither"},
                {"a..b", "neither"},
                {"*", "neither"},
                {"a.*.b", "neither"},
                {std::string(64, 'a'), "neither"},
                {"n1\nn2", "neither"},
                {"0.0.0.0", "every address of a machine"},
                {"::", "every address of a machine"},
                {"10.0.0.1,10.0.0.2", "separate names and addresses by blanks"},
                {"https://10.0.0.1:2379", "write 10.0.0.1"},
                {"n1.example.com:2380", "write n1.example.com"},
                {"[::1]:2380", "write ::1"},
                {"https://n1", "write the host alone"},
                {"10.0.0.0/8", "write the host alone"},
                {"größe.example", "xn--"}};
  for (const auto& [typed, why] : kCases) {
    const auto parsed = ParseHost(typed);
    EXPECT_THAT(std::string(parsed.status().message()), HasSubstr("'" + typed + "' ")) << typed;
    EXPECT_THAT(std::string(parsed.status().message()), HasSubstr(why)) << typed;
  }
}

}  // namespace
}  // namespace keel
