# Tests configuration releases with real members, keelctl, and programs that know nothing of Keel.
keel_python_tests(Config files fleet history http_api programs EXTENDED full_disk upgrade)
