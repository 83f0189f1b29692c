// An Abseil that was built with NDEBUG, as conda-forge's is, lacks a function that its headers call without NDEBUG.
// That function is empty in such a build. base/CMakeLists.txt asks for this definition only where it is missing.

#ifdef KEEL_ABSEIL_LACKS_MUTEX_DTOR

#undef NDEBUG
#include "absl/synchronization/mutex.h"

[[gnu::weak]] void absl::Mutex::Dtor() {}

#endif
