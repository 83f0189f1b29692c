# Released programs and the one that was just built, as members of one cluster.
keel_test(upgrade_test PROGRAM cluster EXCEPT released.cc
  LIBS keel_cluster_fixture keel_local_cluster keel_client keel_server_frontend
  DEPENDS keeld keelctl
  TIMEOUT 180)
