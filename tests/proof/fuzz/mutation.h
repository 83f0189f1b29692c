#pragma once

#include <string>
#include <string_view>

#include "base/random.h"
#include "tests/proof/fuzz/target.h"

namespace google::protobuf {
class Message;
}

namespace keel::fuzz {

// Makes one random change: to bytes, to the order of records, or by the target's `mutate_record`. May copy a part of
// `donor` into the input.
void Mutate(const Target& target, std::string_view donor, std::string* input, Random* random);

// Sets, clears or adds one field, at any depth. Values are mostly small, so that they collide, or at the limits of
// their type.
void MutateField(google::protobuf::Message* message, Random* random);
// Like MutateField(), but for the encoded message that begins at `offset` of `record`. `scratch` gives its type.
void MutateEncodedField(google::protobuf::Message* scratch, size_t offset, std::string* record, Random* random);

}  // namespace keel::fuzz
