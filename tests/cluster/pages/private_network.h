#pragma once

namespace keel::test {

// Gives this thread, and the processes that it starts from now on, a network in which nothing listens yet, and process
// ids of their own, so that all of them end when the first does. False: this machine does not allow it, and nothing has
// changed.
bool EnterPrivateNetwork();

// Whether a server could listen at the port of 127.0.0.1.
bool IsFree(int port);

}  // namespace keel::test
