cmake_minimum_required(VERSION 4.4)
list(APPEND CMAKE_MODULE_PATH "${CMAKE_CURRENT_SOURCE_DIR}/cmake")
include(KeelCompiler)
keel_choose_compiler()
project(keel VERSION 0.4.0 LANGUAGES CXX DESCRIPTION "A distributed key-value coordination store")
keel_check_compiler()

# The installed headers stay within C++20, because programs that were written against a release use that.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # Keel has no modules, and the scan would rule out unity builds.
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
# Without this, position-independent code may not inline or directly call the functions of its own file.
add_compile_options(-fno-semantic-interposition)

include(KeelOptions)
include(KeelDependencies)
include(KeelRoom)
include(KeelProto)
include(KeelPrecompiled)
include(KeelEmbed)
include(KeelAllocator)
include(KeelStaticRuntime)
include(KeelSnippet)
include(KeelTest)
include(KeelInstall)

# The arrows between the modules, as docs/ARCHITECTURE.md draws them:
#   base <- proto <- raft <- storage <- server <- tools/keeld
#   base <- proto <- client <- tools/keelctl, benchmarks/keel-bench
#   base <- certificate <- client, server, tools
#   base <- records <- client, server
#   base <- document <- records/release <- server, tools/keelctl
add_subdirectory(base)
add_subdirectory(proto)
add_subdirectory(certificate)
add_subdirectory(records)
add_subdirectory(client)
add_subdirectory(tools/testing)
if(NOT KEEL_CLIENT_ONLY)
  add_subdirectory(tools)  # Ninja goes in this order; with keelctl's large units last, one processor would end idle.
  add_subdirectory(document)
  add_subdirectory(raft)
  add_subdirectory(storage)
  add_subdirectory(server)
endif()
if(KEEL_INSTALL)
  keel_install()
endif()
if(KEEL_INSTALL AND PROJECT_IS_TOP_LEVEL AND NOT KEEL_CLIENT_ONLY)
  include(KeelPackage)
endif()

if(KEEL_TESTS)
  enable_testing()  # Before the benchmarks, which are run for a blink.
endif()

if(KEEL_BENCHMARKS)
  add_subdirectory(benchmarks)
endif()

if(KEEL_TESTS)
  add_subdirectory(tests)
endif()
