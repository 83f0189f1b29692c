#pragma once

// Jute is ZooKeeper's encoding: big-endian numbers, and strings and vectors after their count. A record is a struct
// whose static function Fields() ties its fields in order.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>
#include "base/bytes.h"

namespace keel::server::zookeeper {

// A buffer that may be null.
using Data = std::optional<std::string>;

template <typename T>
inline constexpr bool kIsVector = false;
template <typename T>
inline constexpr bool kIsVector<std::vector<T>> = true;

template <typename... Values>
void Append(std::string* out, const Values&... values);

template <typename T>
void AppendOne(std::string* out, const T& value) {
  if constexpr (std::is_same_v<T, bool>) {
    out->push_back(value ? '\1' : '\0');
  } else if constexpr (std::is_same_v<T, int32_t> || std::is_enum_v<T>) {
    AppendBigEndian32(static_cast<uint32_t>(value), out);
  } else if constexpr (std::is_same_v<T, int64_t>) {
    AppendBigEndian64(static_cast<uint64_t>(value), out);
  } else if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
    AppendBigEndian32(static_cast<uint32_t>(value.size()), out);
    out->append(value);
  } else if constexpr (std::is_same_v<T, Data>) {
    value.has_value() ? Append(out, *value) : Append(out, -1);
  } else if constexpr (kIsVector<T>) {
    AppendBigEndian32(static_cast<uint32_t>(value.size()), out);
    for (const auto& item : value) Append(out, item);
  } else {
    std::apply([out](const auto&... fields) { Append(out, fields...); }, T::Fields(value));
  }
}

template <typename... Values>
void Append(std::string* out, const Values&... values) {
  (AppendOne(out, values), ...);
}

template <typename... Values>
std::string Encode(const Values&... values) {
  std::string out;
  Append(&out, values...);
  return out;
}

// Reads values from borrowed bytes. A null string or vector becomes an empty one, and an enum may get any number.
class JuteReader {
 public:
  explicit JuteReader(std::string_view bytes) : rest_(bytes) {}

  // Returns false if the bytes end too early. Vectors must be empty before.
  template <typename... Values>
  bool Read(Values&... values) {
    return (ReadOne(values) && ...);
  }
  std::string_view rest() const { return rest_; }

 private:
  std::string_view Take(size_t size) { return std::exchange(rest_, rest_.substr(size)).substr(0, size); }

  template <typename T>
  bool ReadOne(T& value) {
    if constexpr (std::is_scalar_v<T>) {
      if (rest_.size() < sizeof value) return false;
      uint64_t number = 0;
      for (const char byte : Take(sizeof value)) number = number << 8 | static_cast<uint8_t>(byte);
      value = static_cast<T>(number);
      return true;
    } else if constexpr (requires { T::Fields(value); }) {
      return std::apply([this](auto&... fields) { return this->Read(fields...); }, T::Fields(value));
    } else {
      int32_t count = 0;
      if (!ReadOne(count) || count < -1 || std::cmp_greater(count, rest_.size())) return false;
      if constexpr (kIsVector<T>) {
        while (count > 0 && ReadOne(value.emplace_back())) --count;
        return count <= 0;
      } else {
        value = count < 0 ? T() : T(Take(static_cast<size_t>(count)));
        return true;
      }
    }
  }

  std::string_view rest_;
};

// Returns the value that `bytes` begin with.
template <typename T>
std::optional<T> Decode(std::string_view bytes) {
  T value{};
  if (!JuteReader(bytes).Read(value)) return std::nullopt;
  return value;
}

}  // namespace keel::server::zookeeper
