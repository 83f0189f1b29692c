#pragma once

#include <optional>
#include <string>

#include "proto/keel_object.pb.h"
#include "server/recipes/objects/keyspace.h"

namespace keel::server {

// Declares what makes up a layer's objects, so that undo and mirrors move them whole. An object has a main key, which
// changes whenever the object does. Thread-safe.
class LayerObjects {
 public:
  virtual ~LayerObjects() = default;

  // Returns whether `key` may be the main key of an object that a plain put cannot write.
  virtual bool Owns(const std::string& key) const = 0;
  // Completes an object that has the fields of `pair`, its main key at `revision`. Only an object with details goes to
  // Write(), so a private key must get some. Only a private key may get another value. Clearing the object hides it.
  virtual absl::Status Describe(objects::KeyReader& keys, const records::Pair& pair, int64_t revision,
                                api::Object* object) const = 0;
  // Makes all changes with one command. Returns false, and changes nothing, if one conflicts with what is stored. The
  // layer owns all keys, but everything else is a client's input.
  virtual absl::StatusOr<bool> Write(objects::MemberKeyspace& keys, const api::ObjectWriteRequest& request) const = 0;

  // Returns the objects that a prefix within the layer's private keys stands for, or nullopt if those cannot be undone.
  virtual absl::StatusOr<std::optional<objects::Selection>> Select(const std::string& prefix) const {
    return Owns(prefix) ? std::optional(objects::Selection::OfPrefix(prefix)) : std::nullopt;
  }
  // Returns the prefix that selects the object which the layer's clients know as `name`, or an empty string.
  virtual std::string PrefixOfName(const std::string& /*name*/) const { return ""; }
  // Says what a pair must not exist without. It is asked about every key, so it must be quick.
  virtual api::Object::Tie TieOf(const records::Pair& /*pair*/) const { return api::Object::FREE; }
  // Drains or resumes the instance of `record`, and says what it did. Returns kUnimplemented if that is none of the
  // layer's.
  virtual absl::StatusOr<std::string> Drain(objects::MemberKeyspace& /*keys*/, const records::Pair& /*record*/,
                                            bool /*resumes*/) const {
    return absl::UnimplementedError("");
  }
};

}  // namespace keel::server
