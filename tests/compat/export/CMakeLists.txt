# Tests the export to etcd: the file format, and that the etcd on PATH can use the file.
keel_test(export_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_storage_export keel_storage_import keel_local_cluster keel_client keel_server_frontend
  DEPENDS keeld keelctl
  EXTENDED FirstReleaseTest)
