# Precompiled headers. They hold only other projects' headers and the generated messages, so that a change of Keel's own
# headers rebuilds no more than it must. nlohmann/json, Asio and CLI11 stay out: few units use them, and every unit would
# instantiate the templates that their inline functions name.

set(KEEL_COMMON_HEADERS
  <algorithm> <condition_variable> <deque> <filesystem> <fstream> <functional> <future> <map> <set> <span> <thread> <variant>
  <absl/container/btree_map.h> <absl/container/btree_set.h> <absl/container/flat_hash_map.h>
  <absl/container/flat_hash_set.h> <absl/functional/any_invocable.h> <absl/status/statusor.h> <absl/strings/str_cat.h>
  <absl/strings/str_format.h> <absl/strings/str_join.h> <absl/strings/str_split.h> <absl/synchronization/notification.h>
  <proto/command.pb.h> <proto/etcdserver_auth.pb.h> <proto/etcdserver_watch.pb.h> <proto/health.pb.h>
  <proto/keel_history.pb.h> <proto/keel_import.pb.h> <proto/keel_token.pb.h> <proto/renewals.pb.h>)

# keel_precompiled_header(NAME [HEADERS headers...] [OPTIONS options...] [LIBS libs...]): precompiles the common headers
# and HEADERS, which belong to LIBS. A precompiled header is valid only for the options and definitions that it was made
# with, so its users get those, too.
function(keel_precompiled_header name)
  cmake_parse_arguments(ARG "" "" "HEADERS;OPTIONS;LIBS" ${ARGN})
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  target_precompile_headers(${name} PRIVATE ${KEEL_COMMON_HEADERS} ${ARG_HEADERS})
  target_include_directories(${name} SYSTEM PUBLIC ${KEEL_GEN_DIR})
  foreach(library protobuf::libprotobuf absl::base ${ARG_LIBS})
    target_include_directories(${name} SYSTEM PUBLIC $<TARGET_PROPERTY:${library},INTERFACE_INCLUDE_DIRECTORIES>)
    target_compile_definitions(${name} PUBLIC $<TARGET_PROPERTY:${library},INTERFACE_COMPILE_DEFINITIONS>)
  endforeach()
  target_compile_options(${name} PUBLIC -fPIC -pthread ${ARG_OPTIONS}
                         PRIVATE "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    # Clang's file names its headers by absolute paths, so ccache must not hand it to another checkout.
    set_property(TARGET ${name} PROPERTY CXX_COMPILER_LAUNCHER "")
  elseif(KEEL_CCACHE)
    # The preprocessor would read the outdated precompiled header, and ccache would then overlook changed headers.
    # ccache adds the ignored option if that outdated file exists. A new checkout would then get another precompiled
    # header than one that has rebuilt it, and could use none of its results.
    set_property(TARGET ${name} PROPERTY CXX_COMPILER_LAUNCHER
                 env CCACHE_DEPEND=1 CCACHE_IGNOREOPTIONS=-fpch-preprocess ${CMAKE_CXX_COMPILER_LAUNCHER})
  endif()
  add_dependencies(${name} keel_proto_generated)
endfunction()

# keel_use_precompiled(TARGET NAME): compiles TARGET with the precompiled header NAME, instead of any earlier choice. A
# build of the client library alone has too few units to gain from one.
function(keel_use_precompiled target name)
  if(KEEL_CLIENT_ONLY)
    return()
  endif()
  target_compile_options(${target} PRIVATE $<TARGET_PROPERTY:${name},INTERFACE_COMPILE_OPTIONS>)
  target_compile_definitions(${target} PRIVATE $<TARGET_PROPERTY:${name},INTERFACE_COMPILE_DEFINITIONS>)
  target_include_directories(${target} SYSTEM PRIVATE ${KEEL_GEN_DIR})
  target_precompile_headers(${target} REUSE_FROM ${name})
endfunction()

# keel_inline_more(TARGETS...): for rooms that every request passes. g++ stops inlining once a unit has grown by 40 %,
# and a whole room reaches that before functions as small as the comparison of two string views are inlined.
function(keel_inline_more)
  if(TARGET keel_hot_headers)
    foreach(target IN LISTS ARGN)
      keel_use_precompiled(${target} keel_hot_headers)
    endforeach()
  endif()
endfunction()

if(NOT KEEL_CLIENT_ONLY)
  keel_precompiled_header(keel_headers)
  if(CMAKE_BUILD_TYPE STREQUAL "Release" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    keel_precompiled_header(keel_hot_headers OPTIONS --param=inline-unit-growth=150)
  endif()
endif()
