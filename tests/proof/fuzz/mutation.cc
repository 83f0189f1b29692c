#include "tests/proof/fuzz/mutation.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "tests/proof/fuzz/input.h"

namespace keel::fuzz {
namespace {

using google::protobuf::FieldDescriptor;

// Returns a small number, or a power of two plus -1, 0 or 1. Such numbers tend to hit limits and overflows.
uint64_t EdgeNumber(Random* random) {
  if (random->Chance(0.7)) return random->Below(9);
  constexpr int kBits[] = {7, 8, 15, 16, 24, 30, 31, 32, 62, 63, 64};
  const int bits = kBits[random->Below(std::size(kBits))];
  return (bits == 64 ? 0 : uint64_t{1} << bits) + random->Below(3) - 1;
}

std::string_view SomePart(std::string_view bytes, Random* random) {
  return bytes.substr(random->Below(bytes.size() + 1), 1 + random->Below(random->Chance(0.8) ? 16 : 256));
}

void MutateBytes(std::string_view donor, std::string* input, Random* random) {
  const size_t at = random->Below(input->size() + 1);
  const size_t left = input->size() - at;
  switch (random->Below(left == 0 ? 2 : 9)) {
    case 0:
      input->insert(at, random->Chance(0.9) ? 1 : random->Below(600), static_cast<char>(random->Next()));
      break;
    case 1:
      input->insert(at, SomePart(donor, random));
      break;
    case 2:
      input->erase(at, 1 + random->Below(random->Chance(0.9) ? 8 : left));
      break;
    case 3:
      (*input)[at] = static_cast<char>((*input)[at] ^ 1 << random->Below(8));
      break;
    case 4:
      (*input)[at] = static_cast<char>(random->Next());
      break;
    case 5:
      (*input)[at] = static_cast<char>((*input)[at] + random->Between(-2, 2));
      break;
    case 6: {
      const std::string_view part = SomePart(donor, random);
      input->replace(at, part.size(), part);
      break;
    }
    case 7: {
      const std::string part = input->substr(at, 1 + random->Below(16));
      for (uint64_t n = random->Chance(0.9) ? 1 : random->Below(200); n > 0; --n) input->insert(at, part);
      break;
    }
    default: {
      const uint64_t number = EdgeNumber(random);
      const size_t width = std::min<size_t>(left, size_t{1} << random->Below(4));
      char* const first = input->data() + at;
      std::memcpy(first, &number, width);
      if (random->Chance(0.3)) std::reverse(first, first + width);
    }
  }
}

void MutateRecords(const Target& target, std::string_view donor, std::string* input, Random* random) {
  std::vector<std::string> records = SplitRecords(*input);
  const auto record = records.begin() + static_cast<ptrdiff_t>(random->Below(records.size()));
  if (target.mutate_record != nullptr && random->Chance(0.7)) {
    target.mutate_record(&*record, random);
  } else if (random->Chance(0.5)) {
    const std::vector<std::string> donated = SplitRecords(donor);
    records.insert(record + 1, donated[random->Below(donated.size())]);
  } else if (random->Chance(0.5)) {
    std::swap(*record, records[random->Below(records.size())]);
  } else {
    records.erase(record);
  }
  *input = JoinRecords(records);
}

std::string SomeText(Random* random) {
  if (random->Chance(0.03)) return std::string(random->Below(700), 'k');
  constexpr std::string_view kTexts[] = {"", {"\0", 1}, "a", "b", "c", "ab", "root", "\xff"};
  return std::string(kTexts[random->Below(std::size(kTexts))]);
}

// Gives `field` a random value. It handles only the types in Keel's protocols: no floating point, and no repeated
// scalars except string and uint64.
void SetScalar(google::protobuf::Message* message, const FieldDescriptor* field, Random* random) {
  const google::protobuf::Reflection& fields = *message->GetReflection();
  const uint64_t number = EdgeNumber(random);
  if (field->is_repeated()) {
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) fields.AddString(message, field, SomeText(random));
    if (field->cpp_type() == FieldDescriptor::CPPTYPE_UINT64) fields.AddUInt64(message, field, number);
    return;
  }
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_STRING:
      return fields.SetString(message, field, SomeText(random));
    case FieldDescriptor::CPPTYPE_BOOL:
      return fields.SetBool(message, field, true);
    case FieldDescriptor::CPPTYPE_ENUM:  // The range includes one value that the enum does not define.
      return fields.SetEnumValue(message, field,
                                 static_cast<int>(random->Below(field->enum_type()->value_count() + 1)));
    case FieldDescriptor::CPPTYPE_INT64:
      return fields.SetInt64(message, field, static_cast<int64_t>(number));
    case FieldDescriptor::CPPTYPE_UINT64:
      return fields.SetUInt64(message, field, number);
    case FieldDescriptor::CPPTYPE_UINT32:
      return fields.SetUInt32(message, field, static_cast<uint32_t>(number));
    default:
      return;
  }
}

}  // namespace

void Mutate(const Target& target, std::string_view donor, std::string* input, Random* random) {
  const bool has_records = SplitRecords(*input).size() > 1;
  if (random->Chance(target.mutate_record != nullptr ? 0.7 : has_records ? 0.2 : 0)) {
    MutateRecords(target, donor, input, random);
  } else {
    MutateBytes(donor, input, random);
  }
}

void MutateField(google::protobuf::Message* message, Random* random) {
  const google::protobuf::Descriptor& type = *message->GetDescriptor();
  const google::protobuf::Reflection& fields = *message->GetReflection();
  if (type.field_count() == 0) return;
  // Prefer fields that are already set, or a oneof would rarely keep its case.
  std::vector<const FieldDescriptor*> present;
  fields.ListFields(*message, &present);
  const FieldDescriptor* const field = !present.empty() && random->Chance(0.6)
                                           ? present[random->Below(present.size())]
                                           : type.field(static_cast<int>(random->Below(type.field_count())));
  if (random->Chance(0.1)) return fields.ClearField(message, field);
  if (field->message_type() == nullptr) return SetScalar(message, field, random);
  if (!field->is_repeated()) return MutateField(fields.MutableMessage(message, field), random);
  const int size = fields.FieldSize(*message, field);
  const auto at = static_cast<int>(random->Below(size + 1));
  MutateField(at == size ? fields.AddMessage(message, field) : fields.MutableRepeatedMessage(message, field, at),
              random);
}

void MutateEncodedField(google::protobuf::Message* scratch, size_t offset, std::string* record, Random* random) {
  if (record->size() < offset) return;
  if (!scratch->ParseFromString(record->substr(offset))) scratch->Clear();
  MutateField(scratch, random);
  record->resize(offset);
  scratch->AppendToString(record);
}

}  // namespace keel::fuzz
