# Defines the Debian packages keel-server, keelctl and libkeel-dev for CPack. scripts/package builds them and the tar.

set(packaging "${PROJECT_SOURCE_DIR}/packaging")

# Only packages install these, because `cmake --install` must not write outside its prefix.
install(FILES "${packaging}/keeld.yaml" DESTINATION ../etc/keel COMPONENT service EXCLUDE_FROM_ALL)
install(FILES "${packaging}/keeld.service" DESTINATION lib/systemd/system COMPONENT service EXCLUDE_FROM_ALL)
install(FILES "${packaging}/keel-agent.service" DESTINATION lib/systemd/system COMPONENT keelctl EXCLUDE_FROM_ALL)
install(DIRECTORY "${packaging}/monitoring" DESTINATION share/keel COMPONENT service EXCLUDE_FROM_ALL)
install(FILES LICENSE DESTINATION share/doc/keel-server RENAME copyright COMPONENT keeld)
install(FILES LICENSE DESTINATION share/doc/keelctl RENAME copyright COMPONENT keelctl)
install(FILES LICENSE DESTINATION share/doc/libkeel-dev RENAME copyright COMPONENT library)

# The tar archive includes every shared library that the programs need, except those of glibc.
install(TARGETS keeld keelctl RUNTIME_DEPENDENCY_SET keel_libraries COMPONENT libraries EXCLUDE_FROM_ALL)
install(RUNTIME_DEPENDENCY_SET keel_libraries
  PRE_EXCLUDE_REGEXES "^ld-linux" "^lib(c|m|dl|rt|pthread|resolv)\\.so"
  DIRECTORIES /usr/lib/${CMAKE_LIBRARY_ARCHITECTURE} /lib/${CMAKE_LIBRARY_ARCHITECTURE}
  LIBRARY DESTINATION lib/keel COMPONENT libraries EXCLUDE_FROM_ALL
  RUNTIME DESTINATION lib/keel COMPONENT libraries EXCLUDE_FROM_ALL
  FRAMEWORK DESTINATION lib/keel COMPONENT libraries EXCLUDE_FROM_ALL)

# Reads the Debian release, because the packages for each release depend on different libraries.
file(STRINGS /etc/os-release release REGEX "^VERSION_ID=")
string(REGEX REPLACE "[^0-9]" "" release "${release}")

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME keel)
set(CPACK_PACKAGE_VENDOR "Keel")
set(CPACK_PACKAGE_CONTACT "The Keel developers <keel@localhost>")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_RESOURCE_FILE_LICENSE "${PROJECT_SOURCE_DIR}/LICENSE")

set(CPACK_COMPONENTS_ALL keeld service keelctl library)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE "1~deb${release}")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)

set(CPACK_DEBIAN_SERVER_PACKAGE_NAME keel-server)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION database)
set(CPACK_DEBIAN_SERVER_DESCRIPTION "member of a Keel cluster, a distributed key-value coordination store
 Keel speaks the etcd v3 protocol: existing clients of etcd work against it unchanged.")
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS adduser)
set(CPACK_DEBIAN_SERVER_PACKAGE_RECOMMENDS "keelctl, ca-certificates")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA
    "${packaging}/debian/postinst;${packaging}/debian/prerm;${packaging}/debian/postrm;${packaging}/debian/conffiles")

set(CPACK_DEBIAN_CLI_PACKAGE_NAME keelctl)
set(CPACK_DEBIAN_CLI_PACKAGE_SECTION database)
set(CPACK_DEBIAN_CLI_DESCRIPTION "command line of the Keel coordination store
 Has the commands of etcdctl, and further ones to look at a cluster and to repair it.")

set(CPACK_DEBIAN_DEV_PACKAGE_NAME libkeel-dev)
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEV_DESCRIPTION "C++ client library of the Keel coordination store
 Keys and values, transactions, watches, leases, locks, leader election and service discovery.")
set(CPACK_DEBIAN_DEV_PACKAGE_DEPENDS "libabsl-dev, libgrpc++-dev, libprotobuf-dev, libspdlog-dev, libssl-dev")
set(CPACK_DEBIAN_DEV_PACKAGE_SUGGESTS keel-server)  # keel::testing runs keeld.

include(CPack)
cpack_add_component_group(server)
cpack_add_component_group(cli)
cpack_add_component_group(dev)
cpack_add_component(keeld GROUP server)
cpack_add_component(service GROUP server)
cpack_add_component(keelctl GROUP cli)
cpack_add_component(library GROUP dev)
