# The way back to etcd: the file's format, and what the etcd on PATH makes of it.
keel_test(export_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_storage_export keel_storage_import keel_local_cluster keel_client
  DEPENDS keeld keelctl
  TIMEOUT 180)
