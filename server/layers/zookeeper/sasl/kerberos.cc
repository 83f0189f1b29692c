#include "server/layers/zookeeper/sasl/kerberos.h"

#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include "absl/cleanup/cleanup.h"
#include "base/status_macros.h"

namespace keel::server::zookeeper {
namespace {

constexpr char kNoSecurityLayer = 1;
constexpr size_t kLayerChoiceBytes = 4;

gss_buffer_desc BufferOver(const std::string& bytes) { return {bytes.size(), const_cast<char*>(bytes.data())}; }

// Frees a buffer that the library has filled, and returns its bytes.
std::string TakeBuffer(gss_buffer_desc* buffer) {
  std::string bytes(std::string_view(static_cast<const char*>(buffer->value), buffer->length));
  OM_uint32 ignored = 0;
  gss_release_buffer(&ignored, buffer);
  return bytes;
}

// Calls a function of the library, whose first parameter receives the mechanism's own error.
template <typename Function, typename... Arguments>
absl::Status CallGss(Function function, Arguments... arguments) {
  OM_uint32 minor = 0;
  const OM_uint32 major = function(&minor, arguments...);
  if (major == GSS_S_COMPLETE) return absl::OkStatus();
  const bool is_specific = major == GSS_S_FAILURE || major == GSS_S_NO_CRED;
  OM_uint32 ignored = 0;
  OM_uint32 position = 0;
  gss_buffer_desc text = {};
  gss_display_status(&ignored, is_specific ? minor : major, is_specific ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, nullptr,
                     &position, &text);
  return absl::UnauthenticatedError("Kerberos: " + TakeBuffer(&text));
}

class Kerberos final : public Mechanism {
 public:
  explicit Kerberos(std::string keytab) : keytab_(std::move(keytab)) {}
  Kerberos(const Kerberos&) = delete;
  Kerberos& operator=(const Kerberos&) = delete;

  ~Kerberos() override {
    OM_uint32 ignored = 0;
    gss_delete_sec_context(&ignored, &context_, nullptr);
    gss_release_name(&ignored, &client_);
    gss_release_cred(&ignored, &keys_);
  }

  absl::Status ReadKeys() {
    gss_key_value_element_desc place = {"keytab", keytab_.c_str()};
    const gss_key_value_set_desc store = {1, &place};
    return CallGss(gss_acquire_cred_from, nullptr, OM_uint32{GSS_C_INDEFINITE}, gss_mech_set_krb5, GSS_C_ACCEPT, &store,
                   &keys_, nullptr, nullptr);
  }

  absl::StatusOr<Step> Take(const std::string& token) override {
    if (context_ == nullptr) return Accept(token);
    return has_offered_ ? Finish(token) : Offer();
  }

 private:
  absl::StatusOr<Step> Accept(const std::string& token) {
    KEEL_RETURN_IF_ERROR(ReadKeys());
    gss_buffer_desc in = BufferOver(token);
    gss_buffer_desc out = {};
    OM_uint32 flags = 0;
    const absl::Status accepted = CallGss(gss_accept_sec_context, &context_, keys_, &in, nullptr, &client_, nullptr,
                                          &out, &flags, nullptr, nullptr);
    std::string proof = TakeBuffer(&out);
    KEEL_RETURN_IF_ERROR(accepted);
    if ((flags & GSS_C_ANON_FLAG) != 0) return absl::UnauthenticatedError("the Kerberos ticket is anonymous");
    // Only a client that has asked the server to prove itself waits for this token.
    if (proof.empty()) return Offer();
    return Step{std::move(proof)};
  }

  absl::StatusOr<Step> Offer() {
    has_offered_ = true;
    const std::string offer = {kNoSecurityLayer, 1, 0, 0};  // The last three bytes are a buffer's size.
    gss_buffer_desc in = BufferOver(offer);
    gss_buffer_desc out = {};
    KEEL_RETURN_IF_ERROR(CallGss(gss_wrap, context_, 0, gss_qop_t{GSS_C_QOP_DEFAULT}, &in, nullptr, &out));
    return Step{TakeBuffer(&out)};
  }

  // The name that the client may add is ignored, because only the ticket proves one.
  absl::StatusOr<Step> Finish(const std::string& token) {
    gss_buffer_desc in = BufferOver(token);
    gss_buffer_desc out = {};
    const absl::Status unwrapped = CallGss(gss_unwrap, context_, &in, &out, nullptr, nullptr);
    const std::string choice = TakeBuffer(&out);
    KEEL_RETURN_IF_ERROR(unwrapped);
    if (choice.size() < kLayerChoiceBytes || choice[0] != kNoSecurityLayer)
      return absl::InvalidArgumentError("the client asks for a security layer; use TLS");
    KEEL_RETURN_IF_ERROR(CallGss(gss_display_name, client_, &out, nullptr));
    return Step{std::nullopt, TakeBuffer(&out)};
  }

  const std::string keytab_;
  gss_cred_id_t keys_ = nullptr;
  gss_ctx_id_t context_ = nullptr;
  gss_name_t client_ = nullptr;
  bool has_offered_ = false;
};

}  // namespace

std::unique_ptr<Mechanism> NewKerberos(std::string keytab) { return std::make_unique<Kerberos>(std::move(keytab)); }

absl::Status CheckKeytab(const std::string& keytab) { return Kerberos(keytab).ReadKeys(); }

std::string DefaultRealm() {
  krb5_context context = nullptr;
  if (krb5_init_context(&context) != 0) return "";
  char* realm = nullptr;
  const absl::Cleanup release = [&] {
    krb5_free_default_realm(context, realm);
    krb5_free_context(context);
  };
  return krb5_get_default_realm(context, &realm) == 0 ? realm : "";
}

}  // namespace keel::server::zookeeper
