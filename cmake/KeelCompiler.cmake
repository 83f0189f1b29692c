# Keel is built by GCC 16 or Clang 22, or later ones. Debian has only the second, under a name that CMake does not try.

set(KEEL_GNU_VERSION_MIN 16)
set(KEEL_Clang_VERSION_MIN 22)

function(keel_is_current_compiler result program)
  execute_process(COMMAND ${program} -dumpversion OUTPUT_VARIABLE version OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  if(NOT version VERSION_GREATER_EQUAL KEEL_GNU_VERSION_MIN)
    set(${result} FALSE PARENT_SCOPE)
  endif()
endfunction()

# keel_choose_compiler(): takes Debian's Clang if nobody has named a compiler, and the default one is too old. Call it
# before project().
function(keel_choose_compiler)
  if(CMAKE_CXX_COMPILER OR DEFINED ENV{CXX} OR CMAKE_TOOLCHAIN_FILE)
    return()
  endif()
  find_program(compiler NAMES c++ clang++-${KEEL_Clang_VERSION_MIN} VALIDATOR keel_is_current_compiler NO_CACHE)
  if(compiler)
    set(CMAKE_CXX_COMPILER ${compiler} PARENT_SCOPE)
  endif()
endfunction()

function(keel_check_compiler)
  if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${KEEL_${CMAKE_CXX_COMPILER_ID}_VERSION_MIN}")
    message(FATAL_ERROR "Keel needs GCC ${KEEL_GNU_VERSION_MIN} or Clang ${KEEL_Clang_VERSION_MIN}, but "
                        "${CMAKE_CXX_COMPILER} has version ${CMAKE_CXX_COMPILER_VERSION}. Run scripts/setup @build or "
                        "name another compiler in CXX, and delete ${CMAKE_BINARY_DIR}")
  endif()
endfunction()
