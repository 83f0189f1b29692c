keel_test(document_test PROGRAM client LIBS keel_document keel_local_cluster QUICK .
  EXTENDED ConformanceTest)
