# The rules of configuration releases, which keelctl and the member share. It takes the client library's pure files as
# objects, so that the member links no gRPC.
keel_room(keel_release UNITY PUBLIC keel_base keel_document)
target_sources(keel_release PRIVATE $<TARGET_OBJECTS:keel_client_values>)
target_include_directories(keel_release PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/client/include>)
