server_unit(layers zookeeper/model)
server_unit(layers zookeeper/port)
server_unit(layers zookeeper/sasl)
server_unit(layers zookeeper)
# The simulation links the protocol without its sockets.
set_source_files_properties(layers/zookeeper/port/port.cc layers/zookeeper/port/subject_name.cc PROPERTIES UNITY_GROUP zookeeper)
target_link_libraries(keel_server_layers PRIVATE OpenSSL::Crypto PkgConfig::KRB5 PkgConfig::RE2 absl::node_hash_map)
