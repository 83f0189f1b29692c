// This is the main function of every test program. With --list-cases it prints "SUITE.CASE FILE" for each case, from
// which cmake/KeelTestCases.cmake learns the folder of the case.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <string_view>

int main(int argc, char** argv) {
  testing::InitGoogleMock(&argc, argv);
  if (argc != 2 || std::string_view(argv[1]) != "--list-cases") return RUN_ALL_TESTS();
  const testing::UnitTest& all = *testing::UnitTest::GetInstance();
  for (int i = 0; i < all.total_test_suite_count(); ++i) {
    const testing::TestSuite& suite = *all.GetTestSuite(i);
    for (int j = 0; j < suite.total_test_count(); ++j) {
      const testing::TestInfo& test = *suite.GetTestInfo(j);
      std::printf("%s.%s %s\n", suite.name(), test.name(), test.file());
    }
  }
  return 0;
}
