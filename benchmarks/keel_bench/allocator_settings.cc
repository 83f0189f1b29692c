// Turns on huge pages in jemalloc, which reads this variable before main(). With small pages, gRPC's state for
// thousands of calls overflows the TLB, and the misses take CPU time away from the members under test.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "thp:always,metadata_thp:always";
}
