keel_room(keel_raft UNITY
  PUBLIC keel_base keel_proto absl::any_invocable
  PRIVATE absl::btree absl::flat_hash_map)
keel_inline_more(keel_raft)
