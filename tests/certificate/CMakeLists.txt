keel_test(certificate_test UNITY LIBS keel_certificate)
