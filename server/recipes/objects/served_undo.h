#pragma once

#include "server/recipes/objects/model.h"
#include "server/recipes/objects/store_keyspace.h"

namespace keel::server::objects {

// Runs an undo in the member, for the console. The member keeps nothing between the preview and the writes, because the
// same two revisions give the same plan.
absl::Status ServeUndo(const Model& model, StoreKeyspace& keys, const api::UndoRequest& request,
                       api::UndoResponse* response);

}  // namespace keel::server::objects
