#pragma once

// These are the subcommands of keel-measure. Each has a namespace of its own, because all are compiled as one unit.

namespace keel::bench {

// clang-format off
namespace archive_command { int Main(int argc, char** argv); }
namespace auth_command { int Main(int argc, char** argv); }
namespace client_command { int Main(int argc, char** argv); }
namespace failover_command { int Main(int argc, char** argv); }
namespace list_command { int Main(int argc, char** argv); }
namespace locks_command { int Main(int argc, char** argv); }
namespace services_command { int Main(int argc, char** argv); }
namespace streams_command { int Main(int argc, char** argv); }
namespace testing_command { int Main(int argc, char** argv); }
namespace tls_command { int Main(int argc, char** argv); }
// clang-format on

}  // namespace keel::bench
