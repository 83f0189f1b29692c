keel_test(import_test PROGRAM storage LIBS keel_storage_import keel_storage_state keel_storage_files QUICK .)
