// keel-libfuzzer --target=NAME [--seeds=DIR] [libFuzzer's flags] [CORPUS_DIR... | INPUT...]
//
// --seeds writes the target's seeds into DIR before libFuzzer reads its corpus. libFuzzer ignores flags with two
// dashes.

#include <cstdint>
#include <fstream>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/random.h"
#include "server/member/layer_list.h"
#include "tests/proof/fuzz/mutation.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace {

Target chosen_target;

std::string FlagValue(int argc, char** argv, std::string_view prefix) {
  for (int i = 1; i < argc; ++i) {
    if (std::string_view(argv[i]).starts_with(prefix)) return argv[i] + prefix.size();
  }
  return "";
}

}  // namespace

extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t size_max);

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  chosen_target = PrepareTarget(FlagValue(*argc, *argv, "--target="));
  const std::string dir = FlagValue(*argc, *argv, "--seeds=");
  if (dir.empty()) return 0;
  int number = 0;
  for (const std::string& seed : chosen_target.seeds()) {
    std::ofstream file(dir + "/seed-" + std::to_string(++number), std::ios::binary);
    KEEL_CHECK(file << seed << std::flush) << "cannot write into " << dir;
  }
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  chosen_target.run({reinterpret_cast<const char*>(data), size});
  return 0;
}

// Randomly picks libFuzzer's mutator, which knows the operands of comparisons, or ours, which knows records and
// protobuf fields.
extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t size_max, unsigned seed) {
  Random random(seed);
  if (random.Chance(chosen_target.mutate_record == nullptr ? 0.7 : 0.4)) return LLVMFuzzerMutate(data, size, size_max);
  const std::string_view original(reinterpret_cast<const char*>(data), size);
  std::string input(original);
  Mutate(chosen_target, original, &input, &random);
  return input.copy(reinterpret_cast<char*>(data), size_max);
}

}  // namespace keel::fuzz

// The layers would bring the whole server along. The target `yaml` reaches their flags in keel-fuzz.
std::vector<const keel::server::Layer*> keel::server::Layers() { return {}; }
