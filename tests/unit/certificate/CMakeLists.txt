keel_test(certificate_test PROGRAM core LIBS keel_certificate QUICK .)
