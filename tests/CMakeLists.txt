# For a test binary that starts real members and runs keelctl.
function(keel_use_process_fixture target)
  target_sources(${target} PRIVATE ${PROJECT_SOURCE_DIR}/tests/end_to_end/fixture.cc)
  target_compile_definitions(${target} PRIVATE KEELD_PATH="$<TARGET_FILE:keeld>" KEELCTL_PATH="$<TARGET_FILE:keelctl>")
endfunction()

# A folder per room, mirroring the tree; then the tests of the whole.
foreach(room base certificate rpc bench raft sim scenarios explorer mutants node log crash member_crash state import export apply watch peer integrity api http gateway tls server client wall_clock tools end_to_end observers upgrade archive namespaces services monitoring console differential auth contract interop install pages docs fuzz faults)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${room}/CMakeLists.txt)
    add_subdirectory(${room})
  endif()
endforeach()
# The simulation's profiles first, then the one binary that runs them all.
add_subdirectory(sim_full)
add_subdirectory(sim/main)
