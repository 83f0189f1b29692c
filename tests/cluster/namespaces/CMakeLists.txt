# Tests namespaces: usage and history against a model, rate limits under a manual clock, and real processes.
keel_test(namespaces_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_ctl keel_server_member keel_local_cluster
  DEPENDS keeld keelctl)
