# README.md and the manuals in docs, followed by a shell.
keel_test(pages_test PROGRAM cluster LIBS keel_local_cluster DEPENDS keeld keelctl)
