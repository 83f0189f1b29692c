# What is built, and compiler settings that hold for every room.

# By FetchContent or add_subdirectory another project gets the client library, keel::client, and nothing else.
if(PROJECT_IS_TOP_LEVEL)
  set(keel_is_guest OFF)
else()
  set(keel_is_guest ON)
endif()
option(KEEL_CLIENT_ONLY "Build the client library alone" ${keel_is_guest})
if(KEEL_CLIENT_ONLY)
  set(keel_builds_all OFF)
else()
  set(keel_builds_all ON)
endif()
option(KEEL_TESTS "Build the tests" ${keel_builds_all})
option(KEEL_BENCHMARKS "Build keel-bench and the micro-benchmarks" ${keel_builds_all})
option(KEEL_INSTALL "Install what is built" ${PROJECT_IS_TOP_LEVEL})
# Every new compiler has new warnings, so they stop only a development build by the compiler that CI uses.
set(keel_is_own_build OFF)
if(PROJECT_IS_TOP_LEVEL AND CMAKE_BUILD_TYPE STREQUAL "Dev" AND NOT DEFINED ENV{CONDA_PREFIX}
   AND "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^GNU 16\\.")
  set(keel_is_own_build ON)
endif()
option(KEEL_WARNINGS_AS_ERRORS "Treat compiler warnings as errors" ${keel_is_own_build})
if(KEEL_CLIENT_ONLY AND (KEEL_TESTS OR KEEL_BENCHMARKS))
  message(FATAL_ERROR "KEEL_TESTS and KEEL_BENCHMARKS need the servers: set KEEL_CLIENT_ONLY=OFF")
endif()
set(KEEL_SANITIZE "" CACHE STRING "Comma-separated sanitizers: address,undefined or thread")
option(KEEL_LIBFUZZER "Instrument the code for libFuzzer; needs clang" OFF)

# Another project's flags, compiler cache and linker are its own choice.
if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_CXX_FLAGS_RELEASE "-O2 -g1")  # KEEL_CHECK does not depend on NDEBUG; line tables keep profiles readable.
  set(CMAKE_CXX_FLAGS_DEBUG "-O0 -g1")
  set(CMAKE_CXX_FLAGS_DEV "-Og")  # g++ compiles no faster at -O0, and the programs are then several times slower.

  find_program(KEEL_CCACHE ccache)
  if(KEEL_CCACHE)
    # Without this setting ccache stores neither a precompiled header nor what is compiled with it.
    set(CMAKE_CXX_COMPILER_LAUNCHER CCACHE_SLOPPINESS=pch_defines,time_macros "${KEEL_CCACHE}")
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      # ccache cannot tell which compiler a script named c++ runs. It would then tie a precompiled header to the times of
      # its files, as Clang needs, and another checkout would compile everything again.
      list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER CCACHE_COMPILERTYPE=gcc)
    endif()
  endif()
  # Huge pages for malloc and rarer garbage collections save the compiler about a tenth of its time.
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER env GLIBC_TUNABLES=glibc.malloc.hugetlb=1)
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=524288>)

  find_program(KEEL_MOLD mold)
  if(KEEL_MOLD)
    include(CheckLinkerFlag)
    check_linker_flag(CXX -fuse-ld=mold KEEL_MOLD_WORKS)  # mold 2.40 cannot read a linker script of GCC 16.
  endif()
  if(KEEL_MOLD AND KEEL_MOLD_WORKS)
    add_link_options(-fuse-ld=mold)
  else()
    set(KEEL_MOLD OFF)
  endif()
endif()

# What is built does not name the folders it was built in: messages of KEEL_CHECK and debuggers name files from the root
# of the source. ccache does not compare the folders in these options, so checkouts share its results.
add_compile_options("-ffile-prefix-map=${PROJECT_SOURCE_DIR}=.")
string(FIND "${PROJECT_BINARY_DIR}/" "${PROJECT_SOURCE_DIR}/" keel_build_is_inside)
if(NOT keel_build_is_inside EQUAL 0)
  add_compile_options("-ffile-prefix-map=${PROJECT_BINARY_DIR}=./build")  # Generated files are there.
endif()

if(KEEL_SANITIZE)
  add_compile_options(-fsanitize=${KEEL_SANITIZE} -fno-omit-frame-pointer)
  add_link_options(-fsanitize=${KEEL_SANITIZE})
  if(KEEL_SANITIZE MATCHES "undefined")
    # A finding must fail the test that made it.
    add_compile_options(-fno-sanitize-recover=undefined)
  endif()
  if(KEEL_SANITIZE MATCHES "thread")
    # Boost.Asio has fences, which the sanitizer does not see; it orders by locks as well.
    add_compile_options(-Wno-tsan)
    # Under the compiler's macro, protobuf's headers lay out a map field differently than the installed library does.
    # libstdc++ and our own code are told of the sanitizer by other macros.
    add_compile_options(-U__SANITIZE_THREAD__)
    add_compile_definitions(_GLIBCXX_TSAN=1 KEEL_THREAD_SANITIZER)
  endif()
endif()

if(KEEL_LIBFUZZER)
  set(CMAKE_CXX_FLAGS_FUZZ "-O1 -gline-tables-only")
  add_compile_options(-fsanitize=fuzzer-no-link)
  # tests/proof/fuzz links parts of rooms, which needs a section for each function.
  add_compile_options(-ffunction-sections -fdata-sections)
endif()

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  if(KEEL_SANITIZE)
    # The checks of dynamic types are slow to compile and to run.
    add_compile_options(-fno-sanitize=vptr,function)
  endif()
  # Some of our warnings are g++'s own, and clang reports deprecations inside libstdc++.
  add_compile_options(-Wno-unknown-warning-option -Wno-deprecated-declarations)
endif()

# Warnings for our own code; generated code gets none of them.
add_library(keel_warnings INTERFACE)
target_compile_options(keel_warnings INTERFACE -Wall -Wextra -Wnon-virtual-dtor -Wshadow=local -Wsuggest-override
                       # Designated initialisers leave fields at their defaults on purpose.
                       -Wno-missing-field-initializers
                       # g++ 12 sees uninitialised storage inside absl's inlined vectors when it optimises.
                       -Wno-maybe-uninitialized)
if(KEEL_WARNINGS_AS_ERRORS)
  target_compile_options(keel_warnings INTERFACE -Werror)
endif()
