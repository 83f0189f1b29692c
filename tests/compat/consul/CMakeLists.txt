# Tests Consul's and Eureka's APIs on real members. `run_programs` has the slow suite, with other people's clients.
keel_python_tests(Consul agent catalog checks eureka identity keys rights EXTENDED differential upgrade)
set_property(TEST Consul.differential APPEND PROPERTY LABELS seeded)
