#pragma once

#include <string_view>

namespace keel {

// Returns whether `s` is valid UTF-8 (RFC 3629): no overlong forms, surrogates, or code points above U+10FFFF.
bool IsUtf8(std::string_view s);

}  // namespace keel
