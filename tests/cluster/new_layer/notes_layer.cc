// A small layer that the product knows nothing of. PUT /NAME stores a note, or deletes it if the body is empty, and GET
// /NAME returns it after its length. The length is a second key, so that a note is more than a plain put can write.

#include "base/status_macros.h"
#include "server/layers/layer.h"
#include "server/member/layer_list.h"
#include "server/recipes/objects/layer_objects.h"
#include "server/store/apply/command_family.h"

namespace keel::server {
namespace notes {
namespace {

constexpr uint32_t kFamily = 1000;
constexpr char kPrefix[] = "/keel/notes/";
constexpr char kTexts[] = "/keel/notes/texts";

// Undo's own request serves as the layer's command.
using Changes = api::ObjectWriteRequest;

std::string LengthKey(const std::string& key) { return "/keel/notes/lengths" + key; }

Needs NeedsOf(const Changes& changes) {
  Needs needs{.who = Needs::Who::kKeyUser};
  for (const api::ObjectChange& change : changes.changes()) {
    needs.Add(NeedsOfKey(Access::kWrite, change.object().key()));
    needs.stores |= !change.deletes();
  }
  return needs;
}

FamilyRequest ToFamilyRequest(const Changes& changes) {
  FamilyRequest request{.needs = NeedsOf(changes)};
  request.command.set_family(kFamily);
  request.command.set_request(changes.SerializeAsString());
  if (request.needs.stores) request.command.set_stored_bytes(std::ssize(request.command.request()));
  return request;
}

std::optional<Changes> Parse(const std::string& bytes) {
  Changes changes;
  return changes.ParseFromString(bytes) ? std::optional(changes) : std::nullopt;
}

absl::StatusOr<std::string> Execute(const Changes& changes, const FamilyContext& context) {
  KEEL_RETURN_IF_ERROR(context.authorize(NeedsOf(changes)));
  for (const api::ObjectChange& change : changes.changes()) {
    const api::Object& note = change.object();
    if (change.seen_revision() >= 0 &&
        change.seen_revision() != context.keys.Get(note.key()).value_or(Overlay::Stored()).mod)
      return absl::AbortedError("the note has changed");
    context.keys.Delete(note.key());
    context.keys.Delete(LengthKey(note.key()));
    if (change.deletes()) continue;
    context.keys.Put(note.key(), note.value());
    context.keys.Put(LengthKey(note.key()), std::to_string(note.value().size()));
  }
  return "";
}

void Serve(rest::Backend* backend, HttpRequest request, HttpDone done) {
  const auto call = std::make_shared<rest::Call>(backend, std::move(request), std::move(done));
  const std::string key = kTexts + call->request.path;
  if (call->request.method == "GET") {
    const auto text = std::make_shared<std::string>();
    // ?raw names any key, which the view must refuse unless the caller may read it.
    const auto look = [key, text, raw = call->query.First("raw")](rest::Reading& reading) {
      const auto value = [&](const std::string& of) {
        return reading.keys().Get(of).value_or(Overlay::Stored()).value;
      };
      *text = raw.empty() ? value(LengthKey(key)) + value(key) : value(raw);
      return absl::OkStatus();
    };
    call->caller.name = {"notes", "Read"};
    return call->Read(NeedsOfKey(Access::kRead, key), Consistency::kLinearizable, look,
                      [call, text] { call->Respond(Text(200, *text)); });
  }
  Changes changes;
  api::ObjectChange& change = *changes.add_changes();
  change.mutable_object()->set_key(key);
  change.mutable_object()->set_value(call->request.body);
  change.set_deletes(call->request.body.empty());
  change.set_seen_revision(-1);
  call->caller.name = {"notes", "Write"};
  call->Execute(ToFamilyRequest(changes), [call](const std::string&) { call->Respond({}); });
}

class Objects final : public LayerObjects {
 public:
  bool Owns(const std::string& key) const override { return key.starts_with(kTexts); }

  absl::Status Describe(objects::KeyReader&, const records::Pair&, int64_t, api::Object* object) const override {
    object->set_details("note");
    return absl::OkStatus();
  }

  absl::StatusOr<bool> Write(objects::MemberKeyspace& keys, const Changes& changes) const override {
    absl::Status written = keys.Execute(ToFamilyRequest(changes)).status();
    if (!written.ok() && !absl::IsAborted(written)) return written;
    return written.ok();
  }
};

struct Flags {
  std::vector<Url> urls;
};

class Running final : public RunningLayer {
 public:
  explicit Running(const LayerHost* host)
      : store_(*host->store), port_(host->http_port("notes", host->settings->Get<Flags>().urls), kPrefix, Serve) {}

  absl::Status Start() override { return port_.Bind(); }
  void AdmitClients() override { port_.Start(); }
  void Stop() override { port_.Stop(); }

  std::vector<LayerTrouble> Troubles() const override {
    const absl::StatusOr<std::string> text = store_.Look(kPrefix).Value(std::string(kTexts) + "/trouble");
    if (!text.ok()) return {};
    return {{*text, "delete that note"}};
  }

 private:
  const Store& store_;
  rest::Port port_;
};

class Definition final : public Layer {
 public:
  const char* name() const override { return "notes"; }
  const CommandFamily* family() const override { return &family_; }
  const LayerObjects* objects() const override { return &objects_; }

  std::vector<LayerSetting> Settings(LayerSettings* settings) const override {
    return {{"listen-notes-urls", "", PortSetting{&settings->Edit<Flags>().urls}, "URLs that serve notes."}};
  }

  std::unique_ptr<RunningLayer> Create(const LayerHost* host) const override { return std::make_unique<Running>(host); }

 private:
  static std::vector<std::string> DowngradeObstacles(Overlay& keys, uint32_t) {
    if (keys.Count(kPrefix) == 0) return {};
    return {"no older version has notes"};
  }

  CommandFamily family_{.number = kFamily,
                        .parse = ParseAndBind<Parse, Execute>,
                        .private_prefix = kPrefix,
                        .writers = "note takers",
                        .advice = "use their port",
                        .downgrade_obstacles = DowngradeObstacles};
  Objects objects_;
};

}  // namespace
}  // namespace notes

std::vector<const Layer*> Layers() {
  static const Layer* const layer = new notes::Definition();
  return {layer};
}

}  // namespace keel::server
