# Only headers of other projects are precompiled, so that no change of Keel rebuilds all tests.
add_library(keel_test_main OBJECT test_main.cc)
keel_test_flags(keel_test_main)
target_precompile_headers(keel_test_main PRIVATE
  <filesystem> <fstream> <future> <span> <thread>
  <absl/container/btree_map.h> <absl/container/flat_hash_map.h> <absl/functional/any_invocable.h>
  <absl/status/statusor.h> <absl/strings/str_cat.h> <absl/strings/str_format.h> <absl/strings/str_join.h>
  <absl/strings/str_split.h> <absl/synchronization/notification.h>
  <gmock/gmock.h> <gtest/gtest.h>
  <google/protobuf/extension_set.h> <google/protobuf/generated_message_reflection.h> <google/protobuf/message.h>
  <grpcpp/grpcpp.h>)

keel_room(keel_test_support UNITY EXCEPT test_main.cc PUBLIC keel_local_cluster)
set_source_files_properties(paths.cc PROPERTIES COMPILE_DEFINITIONS
                            "KEEL_SOURCE_DIR=\"${PROJECT_SOURCE_DIR}\";KEEL_BUILD_DIR=\"${PROJECT_BINARY_DIR}\"")

keel_test(support_test PROGRAM core DIR test QUICK .)
