#pragma once

// Arena allocation that means the same in every version of Protocol Buffers.

#include <google/protobuf/arena.h>
#include <google/protobuf/stubs/common.h>

namespace keel {

// Returns a message that `arena` owns, and whose fields are allocated there too.
template <typename Message>
Message* NewInArena(google::protobuf::Arena* arena) {
#if GOOGLE_PROTOBUF_VERSION >= 5026000
  return google::protobuf::Arena::Create<Message>(arena);
#else
  return google::protobuf::Arena::CreateMessage<Message>(arena);  // The older Create() leaves the fields on the heap.
#endif
}

}  // namespace keel
