include(GNUInstallDirs)

keel_room(keel_client UNITY
  DIRS . src
  PUBLIC keel_base
  PRIVATE keel_records keel_certificate keel_proto keel_proto_grpc gRPC::grpc++ OpenSSL::Crypto absl::flat_hash_map absl::btree absl::inlined_vector)
if(TARGET keel_client)
  get_target_property(keel_client_type keel_client TYPE)
  if(keel_client_type STREQUAL "INTERFACE_LIBRARY")
    target_include_directories(keel_client INTERFACE $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
  else()
    target_include_directories(keel_client PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>
                               $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  endif()
endif()
# The archive also holds the records, since the link lines of released programs do not name their library.
target_sources(keel_client PRIVATE $<TARGET_OBJECTS:keel_records>)
target_compile_features(keel_client PUBLIC cxx_std_20)
target_include_directories(keel_client SYSTEM PRIVATE ${KEEL_JSON_INCLUDE})
add_library(keel::client ALIAS keel_client)
