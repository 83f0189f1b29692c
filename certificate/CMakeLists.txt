keel_room(keel_certificate UNITY PUBLIC keel_base PRIVATE OpenSSL::SSL)
keel_optimize_less(-O1 keel_certificate)
