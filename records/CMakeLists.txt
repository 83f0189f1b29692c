keel_room(keel_records UNITY PUBLIC keel_base)
target_include_directories(keel_records SYSTEM PRIVATE ${KEEL_JSON_INCLUDE})

# The rules of releases need the schema checks, which the client library does without.
if(NOT KEEL_CLIENT_ONLY)
  keel_room(keel_release UNITY DIRS release PUBLIC keel_records keel_document)
endif()
