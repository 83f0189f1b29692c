#pragma once

// Makes one call of the C library's file functions fail, on whichever thread it is made.

namespace keel::failing {

// The call with this number, counted from 1 and from now, fails with the errno value `error`.
void FailCall(int number, int error);
// Ends that. Returns the name of the function that has failed, or null if there were fewer calls.
const char* EndFailure();

}  // namespace keel::failing
