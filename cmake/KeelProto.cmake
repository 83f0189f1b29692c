# keel_proto(NAME PROTOS... [GRPC protos that also define services...] [TEST_GRPC more such protos...]
#            [CLIENT those of all these that the client library uses...])
# Generates and compiles protocol buffers below <build>/gen; included as "proto/kv.pb.h". NAME has the messages,
# NAME_grpc the services as the gRPC library has them ("proto/kv.grpc.pb.h"). NAME_test_grpc has the services of
# TEST_GRPC, which only tests call through that library.
set(KEEL_GEN_DIR "${PROJECT_BINARY_DIR}/gen")

# Every generated file defines the same internal names, which must be renamed to compile the files as one unit. The
# names depend on protobuf's version, so the files of other versions are compiled one by one.
if(Protobuf_VERSION MATCHES "^3\\.21\\.")
  set(KEEL_PROTO_INTERNAL_NAMES schemas file_default_instances)
elseif(Protobuf_VERSION MATCHES "^35\\.")
  set(KEEL_PROTO_INTERNAL_NAMES schemas file_message_globals _static_init2_)
endif()

function(keel_proto name)
  cmake_parse_arguments(ARG "" "" "PROTOS;GRPC;TEST_GRPC;CLIENT" ${ARGN})
  set(sources)
  set(service_sources)
  foreach(proto IN LISTS ARG_PROTOS ARG_GRPC ARG_TEST_GRPC)
    set(in "${PROJECT_SOURCE_DIR}/proto/${proto}.proto")
    set(out "${KEEL_GEN_DIR}/proto/${proto}")
    set(outputs "${out}.pb.cc" "${out}.pb.h")
    set(plugin)
    if(proto IN_LIST ARG_GRPC OR proto IN_LIST ARG_TEST_GRPC)
      list(APPEND outputs "${out}.grpc.pb.cc" "${out}.grpc.pb.h")
      list(APPEND service_sources "${out}.grpc.pb.cc" "${out}.grpc.pb.h")
      set(plugin "--grpc_out=${KEEL_GEN_DIR}" "--plugin=protoc-gen-grpc=$<TARGET_FILE:gRPC::grpc_cpp_plugin>")
    endif()
    file(GLOB_RECURSE all_protos "${PROJECT_SOURCE_DIR}/proto/*.proto")
    add_custom_command(
      OUTPUT ${outputs}
      COMMAND ${CMAKE_COMMAND} -E make_directory "${KEEL_GEN_DIR}"
      COMMAND protobuf::protoc "--proto_path=${PROJECT_SOURCE_DIR}" "--cpp_out=${KEEL_GEN_DIR}" ${plugin} "proto/${proto}.proto"
      DEPENDS ${all_protos}
      WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}"
      VERBATIM)
    list(APPEND sources ${outputs})
  endforeach()
  list(REMOVE_ITEM sources ${service_sources} "")
  add_library(${name} STATIC ${sources})
  keel_generates(${name} ${sources})
  target_include_directories(${name} SYSTEM PUBLIC "$<BUILD_INTERFACE:${KEEL_GEN_DIR}>")
  target_link_libraries(${name} PUBLIC protobuf::libprotobuf)
  # Protobuf's debug assertions would run for every field that is parsed or written. They check protobuf itself, not the
  # input; the debug and sanitizer builds keep them.
  target_compile_definitions(${name} PRIVATE $<$<CONFIG:Release,Dev>:NDEBUG>)
  if(KEEL_UNITY AND KEEL_PROTO_INTERNAL_NAMES)
    # Two units, so that a program that links the client gets none of the servers' messages.
    foreach(proto IN LISTS ARG_PROTOS ARG_GRPC ARG_TEST_GRPC)
      set(group servers)
      if(proto IN_LIST ARG_CLIENT)
        set(group clients)
      endif()
      set_source_files_properties("${KEEL_GEN_DIR}/proto/${proto}.pb.cc" PROPERTIES UNITY_GROUP ${group})
    endforeach()
    set(renaming "#define KEEL_PASTE(a, b) a##b\n#define KEEL_JOIN(a, b) KEEL_PASTE(a, b)")
    foreach(internal IN LISTS KEEL_PROTO_INTERNAL_NAMES)
      string(APPEND renaming "\n#define ${internal} KEEL_JOIN(${internal}_, KEEL_UNIT)")
    endforeach()
    set_target_properties(${name} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP UNITY_BUILD_UNIQUE_ID KEEL_UNIT
      UNITY_BUILD_CODE_BEFORE_INCLUDE "${renaming}")
  endif()
  if(ARG_TEST_GRPC)
    list(TRANSFORM ARG_TEST_GRPC REPLACE ".+" "${KEEL_GEN_DIR}/proto/\\0.grpc.pb.cc" OUTPUT_VARIABLE test_sources)
    list(REMOVE_ITEM service_sources ${test_sources})
    add_library(${name}_test_grpc STATIC EXCLUDE_FROM_ALL ${test_sources})
    keel_compile_together(${name}_test_grpc)
    target_link_libraries(${name}_test_grpc PUBLIC ${name}_grpc)
  endif()
  if(ARG_GRPC)
    add_library(${name}_grpc STATIC ${service_sources})
    keel_compile_together(${name}_grpc)
    target_link_libraries(${name}_grpc PUBLIC ${name} gRPC::grpc++)
  endif()
endfunction()
