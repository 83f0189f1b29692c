keel_room(keel_local_cluster UNITY PUBLIC keel_base)
