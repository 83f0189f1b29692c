# The YAML reader is a separate library, because keeld's flags need only that.
add_library(keel_yaml STATIC yaml.cc)
keel_compile_together(keel_yaml)
target_link_libraries(keel_yaml PUBLIC keel_base PRIVATE PkgConfig::FYAML keel_warnings)
keel_room(keel_document UNITY EXCEPT yaml.cc PUBLIC keel_yaml PRIVATE PkgConfig::PCRE2)
