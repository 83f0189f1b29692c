server_unit(layers discovery/model)
server_unit(layers discovery/services discovery/checks discovery/dns)
server_unit(layers discovery discovery/consul discovery/eureka)
target_link_libraries(keel_server_layers PUBLIC CURL::libcurl PRIVATE EXPAT::EXPAT PkgConfig::RE2 resolv)
