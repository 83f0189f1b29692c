# Tests the access checks and input validation of real keeld and keelctl processes.
keel_python_tests(Input access age archive_verify dns_port encryption keelctl parity s3_amazon s3_mocks settings shares start EXTENDED mounts s3 s3_botocore)
