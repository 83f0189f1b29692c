# Tests --join, zones, --certs-dir and the packaging for containers on real processes.
keel_python_tests(Joining damaged_state deleted_files drill emptied former_leader former_members joining late_archive older_copies outage
                  recovered_copies resumed salvage secure small_files stale_sides two_sides uneven_restore with_log EXTENDED chart dns released)
