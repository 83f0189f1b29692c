# keel::testing runs keeld as a process, so it links nothing of the server.
if(KEEL_CLIENT_ONLY)
  add_subdirectory(../local_cluster local_cluster EXCLUDE_FROM_ALL)
endif()
keel_room(keel_testing UNITY PUBLIC keel_client PRIVATE keel_local_cluster)
target_include_directories(keel_testing PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
target_compile_definitions(keel_testing INTERFACE
  "$<INSTALL_INTERFACE:KEEL_INSTALLED_KEELD=\"$<INSTALL_PREFIX>/${CMAKE_INSTALL_BINDIR}/keeld\">")
if(NOT KEEL_INSTALL)
  set_target_properties(keel_testing PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
add_library(keel::testing ALIAS keel_testing)
