set(client_messages auth kv)
set(client_services etcdserver_kv etcdserver_watch etcdserver_lease etcdserver_cluster etcdserver_maintenance
    etcdserver_auth keel_cluster keel_namespace)
if(KEEL_CLIENT_ONLY)
  keel_proto(keel_proto PROTOS ${client_messages} GRPC ${client_services} CLIENT ${client_messages} ${client_services})
else()
  keel_proto(keel_proto
    PROTOS ${client_messages} command console consul founding health joining keel_auth keel_history keel_import
           keel_locks keel_migration keel_object keel_token otlp/trace renewals
    GRPC ${client_services}
    TEST_GRPC lock election raft peer integrity
    CLIENT ${client_messages} ${client_services})
endif()
