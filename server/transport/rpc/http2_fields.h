#pragma once

// Makes header fields for nghttp2. It does not modify them, although its types are not const.

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <span>
#include <string_view>

namespace keel::server {

inline nghttp2_nv Field(std::string_view name, std::string_view value, uint8_t flags = NGHTTP2_NV_FLAG_NONE) {
  return {const_cast<uint8_t*>(reinterpret_cast<const uint8_t*>(name.data())),
          const_cast<uint8_t*>(reinterpret_cast<const uint8_t*>(value.data())), name.size(), value.size(), flags};
}
// The name and the value are not copied, so both must be static.
inline nghttp2_nv FixedField(std::string_view name, std::string_view value) {
  return Field(name, value, NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE);
}
inline nghttp2_nv NamedField(std::string_view name, std::string_view value) {
  return Field(name, value, NGHTTP2_NV_FLAG_NO_COPY_NAME);
}

struct FieldList {
  std::span<const nghttp2_nv> fields;
};

}  // namespace keel::server
