#pragma once

namespace keel::test {

// Moves this thread into a new network namespace, where all ports are free. Its next child becomes PID 1 of a new PID
// namespace; when that child exits, all later children are killed. Returns false, and changes nothing, if the machine
// does not allow new namespaces.
bool EnterPrivateNetwork();

// Returns whether a server could listen on 127.0.0.1:`port`.
bool IsFree(int port);

}  // namespace keel::test
