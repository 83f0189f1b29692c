#include "keel/coro.h"

#include "client/src/core.h"

namespace keel {

CoClient::CoClient(Client& client, Resumer resumer) : CoService(client, std::move(resumer)) {
  if (resumer_ != nullptr) return;
  resumer_ = [core = &client.core()](const std::function<void()>& resume) { core->callbacks().PostOrRun(resume); };
}

}  // namespace keel
