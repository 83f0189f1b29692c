# Tests --join, zones, --certs-dir and the packaging for containers on real processes.
keel_python_tests(Joining joining outage secure EXTENDED chart dns)
