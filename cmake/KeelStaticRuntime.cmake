# keel_static_runtime(TARGET): links Protocol Buffers and abseil into an executable from their archives. Calling them
# through shared objects costs a member 2 to 3 % of its speed.
#
# Call it before TARGET names other libraries. mold then takes each symbol from the first library that offers it, and
# leaves the shared ones out; with other linkers, or without the archives, nothing changes. Not for a program that loads
# the gRPC library, which would bring second copies.
function(keel_static_runtime target)
  find_library(KEEL_PROTOBUF_ARCHIVE libprotobuf.a)
  if(KEEL_SANITIZE OR NOT KEEL_MOLD OR NOT KEEL_PROTOBUF_ARCHIVE)
    return()
  endif()
  cmake_path(GET KEEL_PROTOBUF_ARCHIVE PARENT_PATH dir)
  # Only archives that belong to the versions whose headers are used.
  foreach(library protobuf::libprotobuf absl::base)
    get_target_property(shared ${library} LOCATION)
    cmake_path(GET shared PARENT_PATH shared_dir)
    if(NOT shared_dir STREQUAL dir)
      return()
    endif()
  endforeach()
  file(GLOB abseil "${dir}/libabsl_*.a")
  target_link_libraries(${target} PRIVATE -Wl,--as-needed ${KEEL_PROTOBUF_ARCHIVE} ${abseil})
endfunction()
