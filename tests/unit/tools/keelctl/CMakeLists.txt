keel_test(tools_test PROGRAM client
  LIBS keel_ctl keel_certificate keel_local_cluster
  DEPENDS keelctl
  QUICK .
  SLOW CompletionShellsTest
  EXTENDED ChildCommandTest.WhoMayNotBeSignalled)
