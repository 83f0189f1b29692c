#include "server/layers/zookeeper/model/commands.h"

namespace keel::server::zookeeper {
namespace {

template <size_t position = 0>
std::optional<Command> ReadCommand(int32_t wanted, JuteReader& in) {
  if constexpr (position < std::variant_size_v<Command>) {
    if (std::cmp_not_equal(wanted, position)) return ReadCommand<position + 1>(wanted, in);
    std::variant_alternative_t<position, Command> command;
    if (in.Read(command) && in.rest().empty()) return Command(std::move(command));
  }
  return std::nullopt;
}

}  // namespace

std::string EncodeCommand(const Command& command) {
  return std::visit([&](const auto& body) { return Encode(static_cast<int32_t>(command.index()), body); }, command);
}

std::optional<Command> ParseCommand(std::string_view bytes) {
  JuteReader in(bytes);
  int32_t position = 0;
  std::optional<Command> command = in.Read(position) ? ReadCommand(position, in) : std::nullopt;
  const Replace* const replace = command.has_value() ? std::get_if<Replace>(&*command) : nullptr;
  if (replace != nullptr && (replace->step < Replace::Step::kCloseUnused || replace->step > Replace::Step::kDrop))
    return std::nullopt;
  return command;
}

}  // namespace keel::server::zookeeper
