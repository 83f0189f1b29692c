keel_test(auth_parts_test PROGRAM server LIBS keel_server_store keel_certificate OpenSSL::Crypto QUICK .)
