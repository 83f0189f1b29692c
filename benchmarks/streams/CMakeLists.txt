file(GLOB keel_streams_sources CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/*.cc")
add_executable(keel-streams ${keel_streams_sources} ../keel_bench/histogram.cc ../keel_bench/server_usage.cc
               ../../tools/keelctl/http_get.cc ../../server/checkup/metrics_page.cc)
keel_compile_together(keel-streams)
target_include_directories(keel-streams PRIVATE ${CMAKE_SOURCE_DIR})
target_include_directories(keel-streams SYSTEM PRIVATE ${KEEL_CLI11_INCLUDE} ${KEEL_JSON_INCLUDE})
target_link_libraries(keel-streams PRIVATE keel_client keel_local_cluster keel_proto keel_base CURL::libcurl
                                           keel_warnings)
