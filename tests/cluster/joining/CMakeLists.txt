# Tests --join, zones, --certs-dir and the packaging for containers on real processes.
keel_python_tests(Joining joining older_copies outage salvage secure EXTENDED chart dns)
