keel_test(keeld_test PROGRAM server LIBS keeld_flags QUICK .)
