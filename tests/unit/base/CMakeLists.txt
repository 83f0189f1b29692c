keel_test(base_test PROGRAM core LIBS keel_base QUICK .)
