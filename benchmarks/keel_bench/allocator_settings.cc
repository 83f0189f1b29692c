// jemalloc reads this name before main(). gRPC's state for thousands of calls spans more pages than the TLB holds, so
// huge pages save CPU that the generator would take from the members.
extern "C" {
extern const char* malloc_conf;
const char* malloc_conf = "thp:always,metadata_thp:always";
}
