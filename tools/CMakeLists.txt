# The tar of the programs has their libraries here (scripts/package). An old kind of path, because those libraries find
# each other by it, too.
set(CMAKE_INSTALL_RPATH "$ORIGIN/../lib/keel")
add_link_options(-Wl,--disable-new-dtags)

# Each tool lives in its own folder: keeld, keelctl, demo.
foreach(tool local_cluster keeld keelctl demo)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${tool}/CMakeLists.txt)
    set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME ${tool})  # The package that it goes into (cmake/KeelPackage.cmake).
    add_subdirectory(${tool})
  endif()
endforeach()
