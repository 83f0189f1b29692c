# Tests the archiver with a real log and state under a manual clock, and in real processes.
keel_test(archive_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_ctl keel_server_member keel_local_cluster
  DEPENDS keeld keelctl
  EXTENDED ArchivingClusterTest.CatchesUpAfterTheArchiveDiskWasFull)
