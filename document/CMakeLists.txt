# The YAML reader is a separate library, because keeld's flags need only that.
add_library(keel_yaml STATIC yaml.cc)
keel_compile_together(keel_yaml)
target_link_libraries(keel_yaml PUBLIC keel_base PRIVATE PkgConfig::FYAML PkgConfig::YAML keel_warnings)
keel_room(keel_document UNITY EXCEPT yaml.cc PUBLIC keel_yaml PRIVATE PkgConfig::PCRE2 EXPAT::EXPAT)
target_include_directories(keel_document SYSTEM PRIVATE ${KEEL_TOML_INCLUDE})
# That file configures its library with macros, which must reach no other.
set_source_files_properties(toml.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
