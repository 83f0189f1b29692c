keel_test(base_test PROGRAM core LIBS keel_base keel_crc32c QUICK .)
