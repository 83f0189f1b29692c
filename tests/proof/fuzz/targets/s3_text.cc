// Input: a text that is read as an s3:// URL, as a file of profiles, and as the XML answer of a server.

#include "absl/strings/match.h"
#include "base/check.h"
#include "server/upkeep/archive/s3/errors.h"
#include "server/upkeep/archive/s3/settings.h"
#include "server/upkeep/archive/s3/xml.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace s3_target {

namespace s3 = server::archive::s3;

bool Run(std::string_view input) {
  const std::string text(input);
  const absl::StatusOr<s3::Address> address = s3::ParsePrefix(text);
  if (address.ok()) {
    const absl::StatusOr<s3::Address> again = s3::ParsePrefix(address->ToString());
    KEEL_CHECK(s3::IsUrl(text) && again.ok() && again->bucket == address->bucket && again->key == address->key);
  }
  const absl::Status error = s3::ErrorIn({}, {.status = 400, .body = text});
  KEEL_CHECK(!error.ok() && !absl::StrContains(error.message(), '\n')) << error;
  const s3::Fields profile = s3::ParseSection(input, "default");
  KEEL_CHECK(s3::ParseSection(text + "\n[other]\nregion = other", "default") == profile);
  return address.ok() || !profile.empty() || s3::Xml(input).Has("/Error");
}

std::vector<std::string> Seeds() {
  return {"s3://backups/keel/a b/", "[default] # c\nregion = r\ns3 =\n  addressing_style = path\n[profile p]\nk=v\n",
          R"( <?xml version="1.0"?><Error><Code>NoSuchKey</Code><Message>a&#10;&lt;</Message><Region/></Error>)"};
}

}  // namespace s3_target

Target S3TextTarget() { return {"s3_text", &s3_target::Seeds, &s3_target::Run}; }

}  // namespace keel::fuzz
