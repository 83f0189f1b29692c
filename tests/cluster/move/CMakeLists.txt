# Tests `keelctl undo` and `keelctl migrate` with real processes of Keel, etcd and kube-apiserver.
keel_python_tests(Move migrate undo EXTENDED kubernetes objects)
