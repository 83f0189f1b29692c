# A compiler and all libraries for any Linux, without root. docs/install.md has the commands.
name: keel
channels:
  - conda-forge
  - nodefaults
dependencies:
  - ccache
  - cmake
  - gxx
  - ninja
  - pkg-config
  # The client library needs these.
  - libabseil
  - libgrpc>=1.83
  - libprotobuf
  - nlohmann_json
  - openssl
  - spdlog
  # keeld and keelctl also need these.
  - cli11
  - expat
  - isa-l
  - jemalloc
  - krb5
  - libboost-devel
  - libcurl
  - libfyaml
  - libnghttp2
  - libxcrypt
  - pcre2
  - prometheus-cpp
  - re2
  - rocksdb>=11
  - tomlplusplus
  - yaml
  - zlib
  # The tests and the benchmarks also need these.
  - benchmark
  - gmock
  - gtest
