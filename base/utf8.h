#pragma once

#include <string_view>

namespace keel {

// Well-formed as RFC 3629 says: no overlong forms, surrogates, or code points above U+10FFFF.
bool IsUtf8(std::string_view s);

}  // namespace keel
