# keel_static_runtime(TARGET [GRPC]): links Protocol Buffers and abseil into an executable from their archives, and with
# GRPC the gRPC library too. Calls through shared objects cost a member 2 to 3 % of its speed, and take a fifth of a
# client's CPU.
#
# Call it before TARGET names other libraries. mold then takes each symbol from the first library that offers it, and
# leaves the shared ones out; with other linkers, or without the archives, nothing changes. A program that uses the gRPC
# library must say GRPC, because the shared library would load second copies of the other two.
function(keel_static_runtime target)
  cmake_parse_arguments(ARG "GRPC" "" "" ${ARGN})
  find_library(KEEL_PROTOBUF_ARCHIVE libprotobuf.a)
  if(KEEL_SANITIZE OR NOT KEEL_MOLD OR NOT KEEL_PROTOBUF_ARCHIVE)
    return()
  endif()
  cmake_path(GET KEEL_PROTOBUF_ARCHIVE PARENT_PATH dir)
  set(libraries protobuf::libprotobuf absl::base)
  set(archives ${KEEL_PROTOBUF_ARCHIVE})
  if(ARG_GRPC)
    list(APPEND libraries gRPC::grpc++)
    foreach(name grpc++ grpc gpr upb address_sorting)
      if(NOT EXISTS "${dir}/lib${name}.a")
        return()
      endif()
      list(APPEND archives "${dir}/lib${name}.a")
    endforeach()
  endif()
  # Uses the static libraries only if they are beside the shared ones, and so match the headers.
  foreach(library IN LISTS libraries)
    get_target_property(shared ${library} LOCATION)
    cmake_path(GET shared PARENT_PATH shared_dir)
    if(NOT shared_dir STREQUAL dir)
      return()
    endif()
  endforeach()
  file(GLOB abseil "${dir}/libabsl_*.a")
  target_link_libraries(${target} PRIVATE -Wl,--as-needed ${archives} ${abseil})
endfunction()
