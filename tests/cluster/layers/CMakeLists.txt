# Tests what spans the protocols on real members: every operation on every kind of data, and the locks of all.
keel_python_tests(Layers table locks neighbours effects)
