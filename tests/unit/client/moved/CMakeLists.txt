# This test needs its own process, because gRPC's resolver must be chosen before gRPC starts.
keel_test(moved_member_test PROGRAM moved-member LIBS keel_client keel_local_cluster DEPENDS keeld)
target_sources(moved_member_test_cases PRIVATE ../../server/cluster/peer/fake_names.cc)
