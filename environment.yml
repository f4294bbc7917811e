# A compiler and the libraries from conda-forge, for distributions that ./dev cannot install packages on. docs/install.md has the
# commands. No version has an upper limit, so this is also how Quern is tried with the newest of each. libnats, nats-server
# and libcsv come from elsewhere.
name: quern
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx >=16
  - sysroot_linux-64 >=2.34  # on ARM: sysroot_linux-aarch64
  - cmake >=4.4
  - ninja
  - pkg-config
  - libboost-devel
  - libabseil
  - xxhash
  - jemalloc
  # Clusters and the program quern
  - libprotobuf
  - openssl
  - c-ares
  - zstd
  - brotli
  - zlib
  - snappy
  - libnghttp2
  - libcurl
  - libpq
  - libsqlite
  - nlohmann_json
  - tomlplusplus
  - cli11
  - libarchive
  # Tests and benchmarks
  - gtest
  - rapidcheck
  - gmock
  - benchmark
  - etcd
  - python >=3.15
