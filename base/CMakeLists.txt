keel_room(keel_base UNITY
  PUBLIC absl::status absl::statusor absl::strings absl::str_format absl::synchronization absl::time absl::any_invocable
  PRIVATE OpenSSL::Crypto spdlog::spdlog)
