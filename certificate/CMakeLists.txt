keel_room(keel_certificate UNITY PUBLIC keel_base PRIVATE OpenSSL::SSL)
