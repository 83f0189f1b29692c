# Clients of other languages against keeld: a build and a run for each, and pairs that share a lock. What a machine has
# no toolchain or registry for is skipped with a printed reason.
keel_room(keel_interop_library UNITY PUBLIC keel_local_cluster keel_client PRIVATE keel_certificate)
keel_test_code(keel_interop_library)
add_executable(keel-interop main/keel_interop.cc)
add_dependencies(keel-interop keeld keelctl)
target_include_directories(keel-interop PRIVATE ${KEEL_CLI11_INCLUDE})
target_link_libraries(keel-interop PRIVATE keel_interop_library)
keel_test_code(keel-interop)
keel_tests_need(keel-interop)
keel_test(interop_test PROGRAM client DIR test LIBS keel_interop_library)

# interop_case(NAME COMMAND... [BUILDS client] [NEEDS clients...])
function(interop_case name)
  cmake_parse_arguments(ARG "" "BUILDS;TIMEOUT" "COMMAND;NEEDS" ${ARGN})
  add_test(NAME Interop.${name} COMMAND keel-interop ${ARG_COMMAND})
  set_tests_properties(Interop.${name} PROPERTIES TIMEOUT ${ARG_TIMEOUT} SKIP_RETURN_CODE 77)
  if(ARG_BUILDS)
    set_tests_properties(Interop.${name} PROPERTIES FIXTURES_SETUP interop_${ARG_BUILDS} COST 100)
  endif()
  list(TRANSFORM ARG_NEEDS PREPEND interop_)
  set_tests_properties(Interop.${name} PROPERTIES FIXTURES_REQUIRED "${ARG_NEEDS}")
endfunction()

set(build_timeout 2700)  # A build runs at low priority. One that hangs for this long fails.
foreach(client etcdctl go python gateway node rust java)
  interop_case(${client}.build COMMAND build ${client} BUILDS ${client} TIMEOUT ${build_timeout})
  interop_case(${client} COMMAND run ${client} --auth NEEDS ${client} TIMEOUT 600)
endforeach()
# After the Go client's build, whose compiled packages it reuses.
interop_case(discovery.build COMMAND build discovery BUILDS discovery NEEDS go TIMEOUT ${build_timeout})
interop_case(discovery COMMAND run discovery --auth NEEDS discovery TIMEOUT 600)
# Pairs that share a lock protocol, in plain text.
foreach(pair "etcdctl;go" "gateway;go" "python;node" "go;java" "go;rust" "rust;java")
  list(GET pair 0 one)
  list(GET pair 1 other)
  interop_case(${one}_and_${other} COMMAND pair ${one} ${other} NEEDS ${one} ${other} TIMEOUT 600)
endforeach()

# The guarded writes of docs/safe-locks.md.
set(environment "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/pages:${PROJECT_SOURCE_DIR}/tests/support"
    "KEEL_CLIENTS=${CMAKE_CURRENT_BINARY_DIR}/clients" "KEELD=$<TARGET_FILE:keeld>" "KEELCTL=$<TARGET_FILE:keelctl>")
foreach(client go python java)
  add_test(NAME Interop.${client}.guarded_write
           COMMAND ${KEEL_PYTHON3} -B -m unittest -v guarded_write_test.GuardedWriteTest.test_${client})
  set_tests_properties(Interop.${client}.guarded_write PROPERTIES TIMEOUT 600 FIXTURES_REQUIRED interop_${client}
                       SKIP_REGULAR_EXPRESSION "OK \\(skipped=" ENVIRONMENT "${environment}")
endforeach()
