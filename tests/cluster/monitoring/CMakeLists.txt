# The slow log, traces, and the dashboard and alerts of packaging/monitoring.
keel_test(monitoring_test PROGRAM cluster
  LIBS keel_cluster_fixture keel_server_frontend keel_local_cluster keel_client keel_proto_grpc prometheus-cpp::core
    keel_document
  DEPENDS keeld keelctl
  EXTENDED AlertRulesTest.*InPromtool DashboardTest.EveryQueryParses)
