keel_test(salvage_test PROGRAM storage LIBS keel_storage_salvage keel_storage_state keel_storage_files QUICK .)
