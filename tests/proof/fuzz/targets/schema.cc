// Input: a byte that chooses YAML or JSON, and two records: a configuration file and its schema.

#include "base/check.h"
#include "document/check.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace schema_target {

bool Run(std::string_view input) {
  const std::string name = TakeByte(&input) % 2 == 0 ? "app.yaml" : "app.json";
  const std::vector<std::string> records = SplitRecords(input);
  const document::NamedText schema{"schema.json", records.back()};
  std::set<std::string> unchecked;
  std::vector<document::Finding> findings;
  const absl::Status checked =
      document::CheckDocument({name, records.front()}, &schema, &unchecked, {.findings = &findings});
  KEEL_CHECK(checked.ok() == findings.empty()) << checked;
  return checked.ok();
}

std::vector<std::string> Seeds() {
  return {
      WithByte(
          0,
          JoinRecords(
              {"base: &b {port: 80, host: a.b}\nall:\n  - <<: *b\n  - port: 8e1\n---\n{}",
               R"({"definitions":{"p":{"required":["port"],"properties":{"port":{"minimum":1,"multipleOf":0.5},"host":{"format":"hostname"}}}},
"additionalProperties":{"oneOf":[{"type":"object","allOf":[{"$ref":"#/definitions/p"}]},{"type":["array"],"uniqueItems":true,"items":{"$ref":"#/definitions/p"}}]}})"})),
      WithByte(
          1,
          JoinRecords(
              {R"({"a1":["x",{"b":null}],"b":"2026-01-01"})",
               R"({"$schema":"https://json-schema.org/draft/2020-12/schema","$dynamicAnchor":"n","dependentRequired":{"a1":["b"]},
"patternProperties":{"^a\\d+$":{"prefixItems":[{"enum":["x"]}],"contains":{"$dynamicRef":"#n"}}},"if":true,"then":{"unevaluatedProperties":{"not":{"const":1},"maxLength":10}}})"}))};
}

}  // namespace schema_target

Target SchemaTarget() { return {"schema", &schema_target::Seeds, &schema_target::Run}; }

}  // namespace keel::fuzz
