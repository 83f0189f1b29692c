keel_test(crash_test PROGRAM sim LIBS keel_sim keel_storage_log keel_storage_files)
