# Tests ZooKeeper's protocol on real members. `run_programs` has the slow suite, with other people's clients.
keel_python_tests(ZooKeeper format guards logins moving rollback sessions EXTENDED differential import sasl upgrade)
set_property(TEST ZooKeeper.differential ZooKeeper.import APPEND PROPERTY LABELS seeded)
