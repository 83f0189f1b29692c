# A third-party project that fetches Keel's client library from KEEL_REPOSITORY at KEEL_COMMIT.
cmake_minimum_required(VERSION 3.25)
project(somebody_elses LANGUAGES CXX)
include(FetchContent)
FetchContent_Declare(keel GIT_REPOSITORY ${KEEL_REPOSITORY} GIT_TAG ${KEEL_COMMIT})
FetchContent_MakeAvailable(keel)
add_executable(somebody_elses ${KEEL_EXAMPLE})
target_link_libraries(somebody_elses PRIVATE keel::client)
