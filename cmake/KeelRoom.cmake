option(KEEL_UNITY "Compile many files as one unit, because most of the time goes into common headers" ON)

# keel_compile_together(TARGET): compiles the files of TARGET as one unit, with the precompiled header. A file whose names
# cannot stand beside those of others has SKIP_UNITY_BUILD_INCLUSION.
function(keel_compile_together target)
  keel_use_precompiled(${target} keel_headers)
  if(KEEL_UNITY)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 80)
    # A class of one file may hold what only this file knows; there it looks like a header's.
    target_compile_options(${target} PRIVATE -Wno-subobject-linkage)
  endif()
endfunction()

# keel_generates(TARGET FILES...): has FILES generated before TARGET is compiled. The target keel_generated makes all such
# files and compiles nothing, which is what scripts/lint needs.
add_custom_target(keel_generated)
function(keel_generates target)
  add_custom_target(${target}_generated DEPENDS ${ARGN})
  add_dependencies(${target} ${target}_generated)
  add_dependencies(keel_generated ${target}_generated)
endfunction()

# keel_room(NAME [UNITY] [DIRS dirs...] [FILES files...] [EXCEPT files...] [PUBLIC libs...] [PRIVATE libs...])
# One static library of every source file in the given folders (default: this one), plus FILES, without EXCEPT. Headers
# are included by their path from the root; the PUBLIC and PRIVATE libraries are the arrows of docs/ARCHITECTURE.md.
function(keel_room name)
  cmake_parse_arguments(ARG "UNITY" "" "DIRS;FILES;EXCEPT;PUBLIC;PRIVATE" ${ARGN})
  if(NOT ARG_DIRS)
    set(ARG_DIRS .)
  endif()
  set(sources)
  foreach(dir IN LISTS ARG_DIRS)
    file(GLOB found CONFIGURE_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/${dir}/*.cc")
    list(APPEND sources ${found})
  endforeach()
  foreach(file IN LISTS ARG_FILES)
    list(APPEND sources "${CMAKE_CURRENT_SOURCE_DIR}/${file}")
  endforeach()
  foreach(file IN LISTS ARG_EXCEPT)
    list(REMOVE_ITEM sources "${CMAKE_CURRENT_SOURCE_DIR}/${file}" "${CMAKE_CURRENT_SOURCE_DIR}/./${file}")
  endforeach()
  if(NOT sources)
    add_library(${name} INTERFACE)
    target_include_directories(${name} INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
    target_link_libraries(${name} INTERFACE ${ARG_PUBLIC} ${ARG_PRIVATE})
    return()
  endif()
  add_library(${name} STATIC ${sources})
  target_include_directories(${name} PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}>)
  target_link_libraries(${name} PUBLIC ${ARG_PUBLIC} PRIVATE ${ARG_PRIVATE} $<BUILD_INTERFACE:keel_warnings>)
  if(ARG_UNITY)
    keel_compile_together(${name})
  endif()
endfunction()
