add_subdirectory(keel_bench)
add_subdirectory(measure)
add_subdirectory(micro)
add_subdirectory(storage_bench)  # It reports its own resident memory, to which the gRPC library would add.
