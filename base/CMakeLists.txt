keel_room(keel_base UNITY
  EXCEPT crc32c.cc
  PUBLIC absl::status absl::statusor absl::strings absl::str_format absl::synchronization absl::time absl::any_invocable
  PRIVATE OpenSSL::Crypto spdlog::spdlog)

if(NOT KEEL_CLIENT_ONLY)
  add_library(keel_crc32c STATIC crc32c.cc)
  target_link_libraries(keel_crc32c PRIVATE keel_base PkgConfig::ISAL keel_warnings)
endif()
