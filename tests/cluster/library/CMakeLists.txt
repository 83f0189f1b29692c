# Tests the library's locks, coroutines and hooks on keel::testing, as an application would, and `keelctl lock`.
keel_test(library_test PROGRAM client LIBS keel_testing keel_proto_grpc keel_local_cluster DEPENDS keeld keelctl)

keel_python_tests(Library api lock_command EXTENDED reference)
