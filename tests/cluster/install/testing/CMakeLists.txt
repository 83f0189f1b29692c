# A third-party project whose test is the example of docs/application-tests.md, on an installed Keel.
cmake_minimum_required(VERSION 3.25)
project(report_test LANGUAGES CXX)
find_package(keel 0.3 REQUIRED)
find_package(GTest REQUIRED CONFIG)

set(root ${CMAKE_CURRENT_SOURCE_DIR}/../../../..)
include(${root}/cmake/KeelSnippet.cmake)
keel_read_snippets(${root}/docs/application-tests.md page)
file(WRITE ${CMAKE_BINARY_DIR}/report_test.cc "${page_1_INCLUDES}${page_1_BODY}")

add_executable(report_test ${CMAKE_BINARY_DIR}/report_test.cc)
target_link_libraries(report_test PRIVATE keel::testing GTest::gtest_main)
