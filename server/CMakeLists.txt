# One library for each module. docs/ARCHITECTURE.md has the arrows, and tests/unit/server/architecture_test.py checks them.

# server_unit(MODULE FOLDERS...): adds the folders of MODULE to its library, to be compiled as one unit.
function(server_unit module)
  string(REPLACE "/" "_" target keel_server_${module})
  if(NOT TARGET ${target})
    add_library(${target} STATIC)
    target_link_libraries(${target} PRIVATE keel_warnings)
    keel_compile_together(${target})
    set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  endif()
  string(REGEX REPLACE "^\\.$" "top" group ${ARGV1})
  string(MAKE_C_IDENTIFIER ${group} group)
  list(TRANSFORM ARGN REPLACE ".+" "${module}/\\0/*.cc")
  file(GLOB sources CONFIGURE_DEPENDS ${ARGN})
  target_sources(${target} PRIVATE ${sources})
  set_source_files_properties(${sources} PROPERTIES UNITY_GROUP ${group})
endfunction()

server_unit(transport net rpc)
server_unit(transport http)
target_link_libraries(keel_server_transport
  PUBLIC keel_base Boost::headers Threads::Threads absl::flat_hash_map absl::flat_hash_set
  PRIVATE keel_certificate OpenSSL::SSL PkgConfig::NGHTTP2 ZLIB::ZLIB resolv)

server_unit(cluster . peer)
server_unit(cluster membership founding integrity versions)
server_unit(cluster joining healing)
target_link_libraries(keel_server_cluster
  PUBLIC keel_server_transport keel_raft keel_storage_state keel_storage_files
  PRIVATE OpenSSL::Crypto)

server_unit(store . guard handlers read auth)
server_unit(store apply lease rights watch)
target_link_libraries(keel_server_store
  PUBLIC keel_server_cluster
  PRIVATE keel_certificate keel_storage_export OpenSSL::Crypto PkgConfig::CRYPT absl::btree)

server_unit(recipes holders)
server_unit(recipes . lock)
server_unit(recipes objects)
target_link_libraries(keel_server_recipes PUBLIC keel_server_store keel_records)

server_unit(upkeep . archive)
target_link_libraries(keel_server_upkeep PUBLIC keel_server_store keel_storage_log keel_archive_io)
# The age format and the S3 client know nothing of a member.
keel_room(keel_archive_io UNITY DIRS upkeep/archive/age upkeep/archive/s3 upkeep/archive/shell
  PUBLIC keel_base
  PRIVATE keel_storage_files CURL::libcurl EXPAT::EXPAT OpenSSL::Crypto)

server_unit(frontend etcd ops/metrics)
server_unit(frontend console ops etcd/gateway etcd/trace)
server_unit(frontend rest)
target_link_libraries(keel_server_frontend PUBLIC keel_server_recipes
  PRIVATE keel_checkup OpenSSL::Crypto absl::node_hash_map prometheus-cpp::core)
keel_embed(keel_server_frontend frontend/console/web server/frontend/console/web_files.inc)
# A change of the page's files compiles nothing else.
set_source_files_properties(frontend/console/static_files.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Pure, and shared with keelctl.
keel_room(keel_checkup UNITY DIRS frontend/ops/checkup PUBLIC keel_base)

# Each layer names its own units and libraries.
file(GLOB layers CONFIGURE_DEPENDS layers/*/layer.cmake)
foreach(layer IN LISTS layers)
  include(${layer})
endforeach()
target_link_libraries(keel_server_layers PUBLIC keel_server_frontend)

server_unit(member . repair)
server_unit(member restore)
server_unit(member start joining)
target_link_libraries(keel_server_member
  PUBLIC keel_server_layers keel_server_upkeep keel_storage_import keel_storage_salvage
  PRIVATE keel_certificate keel_checkup OpenSSL::Crypto)

keel_inline_more(keel_server_transport keel_server_cluster keel_server_store keel_server_frontend keel_server_layers)

# Test programs replace these objects by their own.
set_source_files_properties(store/lifecycle.cc store/lease/renewal_quorum.cc cluster/founding/founder.cc
  cluster/peer/peer_identity.cc member/layer_list.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
