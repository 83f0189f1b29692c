# Observers as real processes, and the client's choice of members for reads.
keel_test(observers_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_local_cluster keel_client keel_proto_grpc
  DEPENDS keeld keelctl)
