add_executable(keel-null-server main.cc null_session.cc)
target_link_libraries(keel-null-server PRIVATE keel_server_rpc keel_proto keel_base PkgConfig::NGHTTP2 absl::flat_hash_map
                                               absl::node_hash_map keel_warnings)
