# These functions build the tests and tell ctest about them. CONTRIBUTING.md describes the programs and the labels.

# keel_test_flags(TARGET): sets the compiler flags of test code. The precompiled header is valid only with these.
function(keel_test_flags target)
  # Compiles tests with -Og, because optimising takes longer than running them. The tested libraries keep their flags.
  target_compile_options(${target} PRIVATE -fPIC -pthread "$<$<CONFIG:Release>:-Og;-g0>")
  target_link_libraries(${target} PRIVATE GTest::gmock GTest::gtest keel_warnings)
  if(KEEL_CCACHE)
    # Without these settings ccache stores neither a precompiled header nor what is compiled with it.
    set_property(TARGET ${target} PROPERTY CXX_COMPILER_LAUNCHER
                 env CCACHE_SLOPPINESS=pch_defines,time_macros ${KEEL_CCACHE})
  endif()
endfunction()

# keel_test_code(TARGET): compiles TARGET as test code, with the precompiled header and the support library.
function(keel_test_code target)
  keel_test_flags(${target})
  target_link_libraries(${target} PRIVATE keel_test_support)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_precompile_headers(${target} REUSE_FROM keel_test_main)
  endif()
endfunction()

# keel_test_program(NAME): declares the program keel-NAME-tests, to which keel_test() adds folders.
function(keel_test_program name)
  set(program keel-${name}-tests)
  add_executable(${program})
  target_link_libraries(${program} PRIVATE keel_test_main)
  set(script "${CMAKE_CURRENT_BINARY_DIR}/${program}.cmake")
  file(GENERATE OUTPUT "${script}" CONTENT "include([[${PROJECT_SOURCE_DIR}/cmake/KeelTestCases.cmake]])
keel_list_cases([[$<TARGET_FILE:${program}>]])
$<TARGET_PROPERTY:${program},KEEL_FOLDERS>keel_check_no_case_is_left()
")
  set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES "${script}")
endfunction()

# keel_test(NAME PROGRAM program [DIR dir] [FILES files...] [EXCEPT files...] [LIBS libs...] [DEPENDS targets...]
#           [TIMEOUT seconds] [TOGETHER suites...] [QUICK patterns...] [SLOW patterns...])
# Compiles FILES, or else every source of DIR (default: this folder) but EXCEPT, as the object library NAME_cases, and
# adds that to keel-PROGRAM-tests. The target NAME links the folder alone, and is built only on request.
#
# ctest runs each case in a process of its own, and each suite in TOGETHER as a whole, since its cases share a costly
# start. A case gets the label "quick" if its name starts with a regular expression of QUICK and with none of SLOW.
function(keel_test name)
  cmake_parse_arguments(ARG "" "PROGRAM;DIR;TIMEOUT" "FILES;EXCEPT;LIBS;DEPENDS;TOGETHER;QUICK;SLOW" ${ARGN})
  set(program keel-${ARG_PROGRAM}-tests)
  if(NOT TARGET ${program})
    message(FATAL_ERROR "keel_test(${name}): PROGRAM is '${ARG_PROGRAM}'; name one of those in tests/CMakeLists.txt")
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 120)
  endif()
  get_filename_component(dir "./${ARG_DIR}" ABSOLUTE)
  if(NOT ARG_FILES)
    file(GLOB ARG_FILES CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" "${dir}/*.cc")
    list(REMOVE_ITEM ARG_FILES ${ARG_EXCEPT})
  endif()
  add_library(${name}_cases OBJECT ${ARG_FILES})
  target_link_libraries(${name}_cases PRIVATE ${ARG_LIBS})
  keel_test_code(${name}_cases)
  keel_compile_together(${name}_cases)

  add_executable(${name} EXCLUDE_FROM_ALL)
  target_link_libraries(${name} PRIVATE keel_test_main)
  foreach(target ${name} ${program})
    target_link_libraries(${target} PRIVATE ${name}_cases)
    if(ARG_DEPENDS)
      add_dependencies(${target} ${ARG_DEPENDS})
    endif()
  endforeach()

  keel_tests_need(${program})
  if(ARG_QUICK)
    keel_label_needs(quick ${program})
  endif()
  file(RELATIVE_PATH folder "${PROJECT_SOURCE_DIR}" "${dir}")
  string(JOIN "]] [[" arguments ${folder} TIMEOUT ${ARG_TIMEOUT} LABELS ${keel_labels} TOGETHER ${ARG_TOGETHER}
         QUICK ${ARG_QUICK} SLOW ${ARG_SLOW})
  set_property(TARGET ${program} APPEND_STRING PROPERTY KEEL_FOLDERS "keel_add_cases([[${arguments}]])\n")
endfunction()

# keel_label_needs(LABEL TARGETS...): adds TARGETS to tests-LABEL, which scripts/test builds before it runs that label.
function(keel_label_needs label)
  if(NOT TARGET tests-${label})
    add_custom_target(tests-${label})
  endif()
  if(ARGN)
    add_dependencies(tests-${label} ${ARGN})
  endif()
endfunction()

# keel_tests_need(TARGETS...): names the programs that the add_test() calls of this folder run.
function(keel_tests_need)
  foreach(label IN LISTS keel_labels)
    keel_label_needs(${label} ${ARGN})
  endforeach()
endfunction()

# keel_test_folders(PARENT FOLDERS...): adds the folders of PARENT. Each part of a folder's path is a label of its tests.
function(keel_test_folders parent)
  foreach(name IN LISTS ARGN)
    cmake_path(SET folder NORMALIZE ${parent}/${name})
    string(REPLACE "/" ";" keel_labels ${folder})
    keel_tests_need()
    add_subdirectory(${folder})
    set_property(DIRECTORY ${folder} PROPERTY LABELS ${keel_labels})
  endforeach()
endfunction()
