# These functions build the tests and tell ctest about them. CONTRIBUTING.md describes the programs and the labels.
# Tests with the label "extended" are the second tier. The target tests-basic builds what all other tests need.

# keel_test_code(TARGET): compiles TARGET as one unit of test code, with GoogleTest and the support library.
function(keel_test_code target)
  keel_compile_together(${target})
  keel_use_precompiled(${target} keel_test_headers)
  target_link_libraries(${target} PRIVATE GTest::gmock GTest::gtest keel_test_support keel_warnings)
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

# keel_test(NAME PROGRAM program [DIR dir] [FILES files...] [EXCEPT files...] [APART files...] [LIBS libs...]
#           [DEPENDS targets...] [TIMEOUT seconds] [TOGETHER suites...] [QUICK patterns...] [SLOW patterns...]
#           [EXTENDED patterns...])
# Compiles FILES, or else every source of DIR (default: this folder) but EXCEPT, as the object library NAME_cases, and
# adds that to keel-PROGRAM-tests. The files of APART form a second unit, because their names collide with those of the
# others. The target NAME links the folder alone, and is built only on request.
#
# ctest runs each case in a process of its own, and each suite in TOGETHER as a whole, since its cases share a costly
# start. A pattern is a regular expression for the start of a case's name. A case gets the label "extended" if it matches
# EXTENDED. Otherwise it gets the label "quick" if it matches QUICK and not SLOW. The cases of a file that calls
# TestSeed() get the label "seeded", for scripts/soak.
function(keel_test name)
  cmake_parse_arguments(ARG "" "PROGRAM;DIR;TIMEOUT" "FILES;EXCEPT;APART;LIBS;DEPENDS;TOGETHER;QUICK;SLOW;EXTENDED" ${ARGN})
  set(program keel-${ARG_PROGRAM}-tests)
  if(NOT TARGET ${program})
    message(FATAL_ERROR "keel_test(${name}): PROGRAM is '${ARG_PROGRAM}'; name one of those in tests/CMakeLists.txt")
  endif()
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 900)  # This only ends a hang. A busy machine makes a case up to seven times slower.
  endif()
  if(KEEL_SANITIZE)
    math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 10")  # Unoptimised and instrumented code is that much slower.
  endif()
  get_filename_component(dir "./${ARG_DIR}" ABSOLUTE)
  if(NOT ARG_FILES)
    file(GLOB ARG_FILES CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" "${dir}/*.cc")
    list(REMOVE_ITEM ARG_FILES ${ARG_EXCEPT})
  endif()
  add_library(${name}_cases OBJECT ${ARG_FILES})
  target_link_libraries(${name}_cases PRIVATE ${ARG_LIBS})
  keel_test_code(${name}_cases)
  if(ARG_APART)
    set_target_properties(${name}_cases PROPERTIES UNITY_BUILD_MODE GROUP)
    set_source_files_properties(${ARG_FILES} PROPERTIES UNITY_GROUP main)
    set_source_files_properties(${ARG_APART} PROPERTIES UNITY_GROUP apart)
  endif()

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
  set(seeded)
  foreach(file IN LISTS ARG_FILES)
    file(STRINGS ${file} calls REGEX "TestSeed\\(\\)" LIMIT_COUNT 1)
    if(calls)
      list(APPEND seeded ${file})
    endif()
  endforeach()
  file(RELATIVE_PATH folder "${PROJECT_SOURCE_DIR}" "${dir}")
  string(JOIN "]] [[" arguments ${folder} TIMEOUT ${ARG_TIMEOUT} LABELS ${keel_labels} TOGETHER ${ARG_TOGETHER}
         QUICK ${ARG_QUICK} SLOW ${ARG_SLOW} EXTENDED ${ARG_EXTENDED} SEEDED ${seeded})
  set_property(TARGET ${program} APPEND_STRING PROPERTY KEEL_FOLDERS "keel_add_cases([[${arguments}]])\n")
endfunction()

# keel_python_tests(PREFIX SUBJECTS... [EXTENDED subjects...] [TIMEOUT seconds]): runs each SUBJECT_test.py of this
# folder as the test PREFIX.SUBJECT, with keeld, keelctl and the harness of tests/support.
function(keel_python_tests prefix)
  cmake_parse_arguments(ARG "" "TIMEOUT" "EXTENDED" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 1500)
  endif()
  keel_tests_need(keeld keelctl)
  set(environment PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${PROJECT_SOURCE_DIR}/tests/support
                  KEELD=$<TARGET_FILE:keeld> KEELCTL=$<TARGET_FILE:keelctl>)
  foreach(subject IN LISTS ARG_UNPARSED_ARGUMENTS ARG_EXTENDED)
    set(name ${prefix}.${subject})
    set(python ${KEEL_PYTHON3})
    if(subject IN_LIST ARG_EXTENDED)
      set(python ${KEEL_SYSTEM_PYTHON3})
    endif()
    add_test(NAME ${name} COMMAND ${python} -B -m unittest -v ${subject}_test)
    # A cost makes ctest start these long tests before the short ones.
    set_tests_properties(${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT} COST 60 ENVIRONMENT "${environment}"
                         SKIP_REGULAR_EXPRESSION "OK \\(skipped=" SKIP_RETURN_CODE 77)
    if(subject IN_LIST ARG_EXTENDED)
      set_tests_properties(${name} PROPERTIES LABELS extended)
    endif()
  endforeach()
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
  set(basic ${ARGN})
  if("extended" IN_LIST keel_labels)
    set(basic "")
  endif()
  keel_label_needs(basic ${basic})
  foreach(label IN LISTS keel_labels)
    keel_label_needs(${label} ${ARGN})
    keel_label_needs(basic-${label} ${basic})
  endforeach()
endfunction()

# keel_test_folders(PARENT FOLDERS... [EXTENDED folders...]): adds the folders of PARENT. Each part of a folder's path is a
# label of its tests.
function(keel_test_folders parent)
  cmake_parse_arguments(FOLDERS "" "" "EXTENDED" ${ARGN})
  foreach(name IN LISTS FOLDERS_UNPARSED_ARGUMENTS FOLDERS_EXTENDED)
    cmake_path(SET folder NORMALIZE ${parent}/${name})
    string(REPLACE "/" ";" keel_labels ${folder})
    if(name IN_LIST FOLDERS_EXTENDED)
      list(APPEND keel_labels extended)
    endif()
    keel_tests_need()
    add_subdirectory(${folder})
    set_property(DIRECTORY ${folder} PROPERTY LABELS ${keel_labels})
  endforeach()
endfunction()
