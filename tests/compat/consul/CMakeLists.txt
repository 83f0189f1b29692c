# Tests Consul's and Eureka's APIs on real members. `run_programs` has the slow suite, with other people's clients.
keel_python_tests(Consul catalog checks eureka keys rights EXTENDED differential upgrade)
set_property(TEST Consul.differential APPEND PROPERTY LABELS seeded)
