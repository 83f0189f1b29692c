# Against keeld, or with KEEL_TEST_SERVER=etcd against etcd.
keel_test(contract_test PROGRAM cluster
  LIBS keel_differential_library keel_client OpenSSL::Crypto
  DEPENDS keeld
  TOGETHER ClusterContract LearnerContract)
