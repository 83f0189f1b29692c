// keel-fuzz TARGET            runs the target's regression inputs, its seeds, and mutations of the seeds
// keel-fuzz TARGET INPUT...   runs the target on these files
//
// KEEL_FUZZ_MUTATIONS sets the number of mutations, and KEEL_SEED their seed.

#include <sys/mman.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <new>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/random.h"
#include "base/string_view.h"
#include "tests/proof/fuzz/mutation.h"
#include "tests/proof/fuzz/target.h"
#include "tests/support/paths.h"
#include "tests/support/seed.h"

namespace keel::fuzz {
namespace {

constexpr uint64_t kDefaultMutations = 2000;
constexpr size_t kInputBytesMax = 16u << 10;
constexpr size_t kPoolSizeMax = 256;
// These limit the cost of one input. scripts/fuzz gives libFuzzer the same limit for allocations.
constexpr size_t kAllocationBytesMax = 64u << 20;
constexpr int kCpuSecondsMax = 20;

// The running input, in memory shared with the parent process, which saves it if the child crashes.
struct CurrentInput {
  size_t size;
  char bytes[kInputBytesMax];
};

std::string ReadInput(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  KEEL_CHECK(file.is_open()) << "cannot read " << path;
  return {std::istreambuf_iterator<char>(file), {}};
}

// Runs the target on `input`. SIGPROF ends the process after kCpuSecondsMax of CPU time, so machine load has no effect.
bool RunOne(const Target& target, const std::string& input, CurrentInput* current) {
  current->size = input.copy(current->bytes, kInputBytesMax);
  const itimerval limit = {.it_interval = {}, .it_value = {.tv_sec = kCpuSecondsMax, .tv_usec = 0}};
  KEEL_CHECK_EQ(setitimer(ITIMER_PROF, &limit, nullptr), 0);
  return target.run(input);
}

void RunRegressions(const Target& target, CurrentInput* current) {
  for (const auto& file : std::filesystem::directory_iterator(SourcePath("tests/proof/fuzz/regressions"))) {
    if (!file.path().filename().string().starts_with(absl::StrCat(ToAbsl(target.name), "."))) continue;
    std::cout << "regression " << file.path().filename().string() << '\n' << std::flush;
    RunOne(target, ReadInput(file.path()), current);
  }
}

void RunMutations(const Target& target, uint64_t seed, uint64_t count, CurrentInput* current) {
  // The pool starts with the seeds and gains accepted mutations, so that changes add up.
  std::vector<std::string> pool = target.seeds();
  const size_t seeds = pool.size();
  for (const std::string& input : pool) KEEL_CHECK(RunOne(target, input, current)) << "a seed is refused";

  Random random(seed);
  uint64_t accepted = 0;
  for (uint64_t i = 0; i < count; ++i) {
    std::string input = pool[random.Below(random.Chance(0.3) ? seeds : pool.size())];
    do {
      Mutate(target, pool[random.Below(pool.size())], &input, &random);
    } while (random.Chance(0.5));
    input.resize(std::min(input.size(), kInputBytesMax));
    if (!RunOne(target, input, current)) continue;
    ++accepted;
    if (pool.size() < kPoolSizeMax) {
      pool.push_back(std::move(input));
    } else {
      pool[seeds + random.Below(pool.size() - seeds)] = std::move(input);
    }
  }
  std::cout << count << " mutations of " << seeds << " seeds, " << accepted << " accepted" << '\n' << std::flush;
  KEEL_CHECK_GE(accepted, count / 100) << "too few mutations get past the parser's first checks";
  KEEL_CHECK_GE(count - accepted, count / 100) << "the parser refuses too few mutations";
}

int Main(int argc, char** argv) {
  const Target target = PrepareTarget(argc > 1 ? argv[1] : "");
  if (argc > 2) {
    for (int i = 2; i < argc; ++i) {
      const bool accepted = target.run(ReadInput(argv[i]));
      std::cout << argv[i] << (accepted ? ": accepted" : ": refused") << '\n' << std::flush;
    }
    return 0;
  }
  const uint64_t seed = TestSeed();
  const uint64_t mutations = NumberFromEnvironment("KEEL_FUZZ_MUTATIONS", kDefaultMutations);
  std::cout << "KEEL_SEED=" << seed << '\n' << std::flush;

  void* const shared = mmap(nullptr, sizeof(CurrentInput), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  KEEL_CHECK(shared != MAP_FAILED);
  auto* const current = static_cast<CurrentInput*>(shared);
  const pid_t child = fork();
  KEEL_CHECK_GE(child, 0);
  if (child == 0) {
    RunRegressions(target, current);
    RunMutations(target, seed, mutations, current);
    return 0;
  }
  int status = 0;
  KEEL_CHECK_EQ(waitpid(child, &status, 0), child);
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return 0;

  const std::string path = std::filesystem::absolute(absl::StrCat(ToAbsl(target.name), ".seed-", seed));
  std::ofstream(path, std::ios::binary) << std::string_view(current->bytes, current->size);
  if (WIFSIGNALED(status)) {
    std::cerr << (WTERMSIG(status) == SIGPROF ? "an input takes too long" : strsignal(WTERMSIG(status))) << "\n";
  }
  std::cerr << "to run the last input again: " << argv[0] << " " << target.name << " " << path << "\n";
  return 1;
}

}  // namespace
}  // namespace keel::fuzz

// Aborts on a huge allocation, the sign of a parser that trusts a length field.
// Sanitizer builds keep their own allocators.
#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)
[[gnu::noinline]] void* operator new(size_t bytes) {
  KEEL_CHECK_LE(bytes, keel::fuzz::kAllocationBytesMax) << "an allocation is out of proportion to the input";
  void* const memory = std::malloc(std::max<size_t>(bytes, 1));
  KEEL_CHECK(memory != nullptr);
  return memory;
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, size_t) noexcept { std::free(memory); }
#endif

int main(int argc, char** argv) { return keel::fuzz::Main(argc, argv); }
