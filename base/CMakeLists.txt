keel_room(keel_base UNITY
  EXCEPT crc32c.cc
  PUBLIC absl::status absl::statusor absl::strings absl::str_format absl::synchronization absl::time absl::any_invocable
  PRIVATE OpenSSL::Crypto spdlog::spdlog)

if(NOT KEEL_CLIENT_ONLY)
  add_library(keel_crc32c STATIC crc32c.cc)
  target_link_libraries(keel_crc32c PRIVATE keel_base PkgConfig::ISAL keel_warnings)
endif()

if(absl_VERSION VERSION_GREATER_EQUAL 20240116)
  try_compile(KEEL_ABSEIL_MUTEX_LINKS
    SOURCE_FROM_CONTENT mutex.cc "#undef NDEBUG\n#include <absl/synchronization/mutex.h>\nint main() { absl::Mutex mutex; }\n"
    LINK_LIBRARIES absl::synchronization
    OUTPUT_VARIABLE said)
  if(NOT KEEL_ABSEIL_MUTEX_LINKS AND said MATCHES "Dtor")
    set_source_files_properties(abseil_mutex.cc PROPERTIES COMPILE_DEFINITIONS KEEL_ABSEIL_LACKS_MUTEX_DTOR
                                SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
  endif()
endif()
