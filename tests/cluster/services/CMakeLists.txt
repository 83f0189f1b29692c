# Services and configuration, tested with the library and keelctl against real members.
keel_test(services_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_ctl keel_server_store keel_local_cluster
  DEPENDS keeld keelctl)
