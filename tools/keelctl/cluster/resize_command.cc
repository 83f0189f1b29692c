// The command `cluster resize`.

#include <memory>
#include "keel/client.h"
#include "server/cluster/joining/layout.h"
#include "tools/keelctl/commands.h"
#include "tools/keelctl/json_line.h"

namespace keel::ctl {
namespace {

Outcome RunResize(Context& context, int64_t size) {
  if (const absl::Status valid = server::CheckClusterSize(size); !valid.ok())
    return Outcome::Of(valid, kExitBadArguments);
  const auto client = context.client();
  if (!client.ok()) return Outcome::Of(client.status(), kExitBadConnection);
  const absl::StatusOr<ResizeResponse> resized = (*client)->cluster().Resize(static_cast<uint32_t>(size));
  if (absl::IsUnimplemented(resized.status())) return {kExitError, "resizing needs Keel 0.3 on every member"};
  if (!resized.ok()) return Outcome::Of(resized.status());
  if (context.flags.format == Format::kJson) {
    context.out << JsonLine({{"size", size}, {"voters", resized->voters}});
    return Outcome::Ok();
  }
  context.out << "The cluster now wants " << size << " voters, and has " << resized->voters << ".\n";
  if (resized->voters < size)
    context.out << "Its observers get votes. If they are too few, start more members with the same flags.\n";
  if (resized->voters > size)
    context.out
        << "The members with the highest names leave. Stop them once `keelctl member list` no longer shows them.\n";
  return Outcome::Ok();
}

}  // namespace

void AddResizeCommand(CLI::App& app, Context& context, Outcome& outcome) {
  const auto size = std::make_shared<int64_t>();
  AddCommand(*AddGroup(app, "cluster", "a cluster whose members run with --join"), "resize", "set the number of voters",
             Formats::kTextOrJson, context, outcome, [&context, size] { return RunResize(context, *size); })
      ->add_option("size", *size, "1, 3, 5, 7 or 9")
      ->required();
}

}  // namespace keel::ctl
