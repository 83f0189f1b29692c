# Tests get -Og in optimised builds too, because optimising takes longer than running them.
keel_precompiled_header(keel_test_headers LIBS GTest::gtest HEADERS <gmock/gmock.h> <gtest/gtest.h> <grpcpp/grpcpp.h>
                        OPTIONS $<$<CONFIG:Release>:-Og> $<$<CONFIG:Release>:-g0>)
target_link_libraries(keel_test_headers PRIVATE GTest::gmock)

add_library(keel_test_main OBJECT test_main.cc)
keel_test_code(keel_test_main)

keel_room(keel_test_support UNITY EXCEPT test_main.cc PUBLIC keel_local_cluster)
set_source_files_properties(paths.cc PROPERTIES COMPILE_DEFINITIONS
                            "KEEL_SOURCE_DIR=\"${PROJECT_SOURCE_DIR}\";KEEL_BUILD_DIR=\"${PROJECT_BINARY_DIR}\"")

keel_test(support_test PROGRAM core DIR test QUICK .)
