#pragma once

#include <any>
#include <map>
#include <string>
#include <typeindex>
#include <variant>
#include <vector>
#include "absl/time/time.h"
#include "base/url.h"

namespace keel::server {

// The settings of all layers, as a part of the member's configuration. Each layer keeps its own in one struct.
class LayerSettings {
 public:
  template <typename Struct>
  Struct& Edit() {
    return std::any_cast<Struct&>(structs_.try_emplace(typeid(Struct), Struct()).first->second);
  }
  template <typename Struct>
  Struct Get() const {
    return LayerSettings(*this).Edit<Struct>();
  }

 private:
  std::map<std::type_index, std::any> structs_;
};

// The addresses of one port. The member checks them like its own.
struct PortSetting {
  std::vector<Url>* urls = nullptr;
  // If this is not zero, the setting takes HOST:PORT or tls://HOST:PORT in place of URLs, and errors suggest this port.
  int usual_port = 0;
  bool takes_writes = true;  // The member warns if other machines reach such a port without TLS.
};

// A flag of keeld, which is also a variable of the environment and a line of the settings file. The texts are literals.
struct LayerSetting {
  const char* name;
  const char* default_text;
  std::variant<bool*, uint32_t*, uint64_t*, absl::Duration*, std::string*, std::vector<std::string>*, PortSetting>
      field;
  const char* help;
};

}  // namespace keel::server
