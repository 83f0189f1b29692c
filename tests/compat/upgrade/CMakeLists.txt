# Tests clusters that mix released versions of keeld with this build.
keel_test(upgrade_test PROGRAM cluster EXCEPT released.cc
  LIBS keel_cluster_fixture keel_local_cluster keel_client keel_server_frontend
  DEPENDS keeld keelctl
  EXTENDED DowngradeTest From/RollingUpgradeTest Released/MixedFoundingTest)
keel_python_tests(Upgrade layers)
set_tests_properties(Upgrade.layers PROPERTIES
                     ENVIRONMENT_MODIFICATION PYTHONPATH=path_list_append:${CMAKE_CURRENT_SOURCE_DIR}/../zookeeper)
