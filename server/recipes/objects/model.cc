#include "server/recipes/objects/model.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/errors.h"
#include "base/status_macros.h"

namespace keel::server::objects {
namespace {

constexpr int64_t kPageObjectsMax = 2000;

std::vector<Span> SpansInOrder(const Selection& selection) {
  std::vector<Span> spans = selection.spans;
  for (const std::string& key : selection.ancestors) spans.push_back({key});
  std::ranges::sort(spans, {}, &Span::key);
  return spans;
}

// Reads at the revision of `page`. The first read of the present sets that.
absl::StatusOr<KeyReader::Page> ReadFor(KeyReader& keys, const Span& span, int64_t limit,
                                        api::ObjectListResponse* page) {
  absl::StatusOr<KeyReader::Page> read = keys.Read(span, page->revision(), limit);
  if (absl::IsResourceExhausted(read.status()) && limit > 1) return ReadFor(keys, span, (limit + 7) / 8, page);
  if (read.ok() && page->revision() <= 0) page->set_revision(read->revision);
  return read;
}

}  // namespace

absl::StatusOr<std::string> KeyReader::ReadPart(const std::string& key, int64_t revision) {
  KEEL_ASSIGN_OR_RETURN(const Page page, Read({key}, revision, 1));
  return page.pairs.empty() ? "" : page.pairs.front().value;
}

Model::Model(const std::vector<Part>& layers) {
  for (const Part& layer : layers) {
    if (layer.objects != nullptr) layers_.push_back(layer.objects);
    if (!layer.private_prefix.empty()) private_[layer.private_prefix] = layer.objects;
  }
}

std::string Model::PrivatePrefixOf(const std::string& key) const {
  for (const auto& [prefix, layer] : private_) {
    if (key.starts_with(prefix)) return prefix;
  }
  return "";
}

std::vector<std::string> Model::PrivatePrefixesBelow(const std::string& prefix) const {
  std::vector<std::string> below;
  for (const auto& [each, layer] : private_) {
    if (each.starts_with(prefix)) below.push_back(each);
  }
  return below;
}

const LayerObjects* Model::OwnerOf(const std::string& key) const {
  const auto owner = std::ranges::find_if(layers_, [&key](const LayerObjects* layer) { return layer->Owns(key); });
  return owner == layers_.end() ? nullptr : *owner;
}

api::Object::Tie Model::TieOf(const records::Pair& pair) const {
  api::Object::Tie tie = api::Object::FREE;
  for (const LayerObjects* const layer : layers_) tie = std::max(tie, layer->TieOf(pair));
  return tie;
}

absl::StatusOr<Selection> Model::Select(const std::string& prefix) const {
  if (prefix.empty()) return absl::InvalidArgumentError("the prefix is empty");
  if (const std::string within = PrivatePrefixOf(prefix); !within.empty()) {
    if (const LayerObjects* const layer = private_.at(within)) {
      KEEL_ASSIGN_OR_RETURN(std::optional<Selection> selection, layer->Select(prefix));
      if (selection.has_value()) return *std::move(selection);
    }
    return absl::FailedPreconditionError(
        absl::StrCat("these keys below ", within,
                     " are private records, which cannot come back alone; name the keys or nodes that clients see, and "
                     "let clients open their sessions and register again"));
  }
  Selection selection = Selection::OfPrefix(prefix);
  const std::vector<std::string> left_out = PrivatePrefixesBelow(prefix);
  for (const std::string& each : left_out) {
    Span rest{PrefixEnd(each), std::exchange(selection.spans.back().range_end, each)};
    selection.spans.push_back(std::move(rest));
  }
  if (!left_out.empty())
    selection.warning = "this leaves out the private records below " + absl::StrJoin(left_out, " and ");
  return selection;
}

Selection Model::SelectByName(const std::string& name) const {
  for (const LayerObjects* const layer : layers_) {
    if (absl::StatusOr<Selection> selection = Select(layer->PrefixOfName(name)); selection.ok())
      return *std::move(selection);
  }
  return {};
}

absl::Status Model::Append(KeyReader& keys, const records::Pair& pair, api::ObjectListResponse* page) const {
  api::Object object;
  object.set_key(pair.key);
  object.set_value(pair.value);
  object.set_lease(pair.lease);
  object.set_mod_revision(pair.mod_revision);
  object.set_tie(TieOf(pair));
  if (const LayerObjects* const owner = OwnerOf(pair.key))
    KEEL_RETURN_IF_ERROR(owner->Describe(keys, pair, page->revision(), &object));
  if (!object.key().empty()) *page->add_objects() = std::move(object);
  return absl::OkStatus();
}

absl::StatusOr<api::ObjectListResponse> Model::ListKeys(KeyReader& keys, const api::ObjectListRequest& request) const {
  if (request.keys_size() > kObjectsPerRequestMax) return errors::kTooManyOperations();
  api::ObjectListResponse page;
  page.set_revision(request.revision());
  for (const std::string& key : request.keys()) {
    KEEL_ASSIGN_OR_RETURN(const KeyReader::Page read, ReadFor(keys, {key}, 1, &page));
    for (const records::Pair& pair : read.pairs) KEEL_RETURN_IF_ERROR(Append(keys, pair, &page));
    if (request.keys_size() > 1 && !page.objects().empty())
      std::string().swap(*page.mutable_objects()->rbegin()->mutable_value());
  }
  return page;
}

absl::StatusOr<api::ObjectListResponse> Model::List(KeyReader& keys, const api::ObjectListRequest& request) const {
  if (!request.keys().empty()) return ListKeys(keys, request);
  KEEL_ASSIGN_OR_RETURN(const Selection selection, Select(request.prefix()));
  api::ObjectListResponse page;
  page.set_revision(request.revision());
  // A page has keys of one span. The first page also counts the others, and so finds any that cannot be read.
  bool is_full = false;
  for (Span& span : SpansInOrder(selection)) {
    if (span.interval().Contains(request.start())) span.key = request.start();
    if (span.key < request.start()) continue;
    if (is_full && page.next().empty()) page.set_next(span.key);
    if (is_full && !request.start().empty()) break;
    const int64_t limit = is_full ? 1 : std::clamp<int64_t>(request.limit(), 1, kPageObjectsMax);
    KEEL_ASSIGN_OR_RETURN(const KeyReader::Page read, ReadFor(keys, span, limit, &page));
    page.set_count(page.count() + read.count);
    if (is_full || read.pairs.empty()) continue;
    is_full = true;
    for (const records::Pair& pair : read.pairs) KEEL_RETURN_IF_ERROR(Append(keys, pair, &page));
    if (read.count > std::ssize(read.pairs)) page.set_next(read.pairs.back().key + '\0');
  }
  return page;
}

absl::StatusOr<bool> Model::Write(MemberKeyspace& keys, const api::ObjectWriteRequest& request) const {
  if (request.changes_size() > kObjectsPerRequestMax) return errors::kTooManyOperations();
  std::set<const LayerObjects*> owners;
  for (const api::ObjectChange& change : request.changes()) owners.insert(OwnerOf(change.object().key()));
  if (owners.size() != 1 || owners.contains(nullptr))
    return absl::InvalidArgumentError("the changes must be those of the objects of one layer");
  return (*owners.begin())->Write(keys, request);
}

absl::StatusOr<std::string> Model::Drain(MemberKeyspace& keys, const api::DrainRequest& request) const {
  KEEL_ASSIGN_OR_RETURN(const KeyReader::Page read, keys.Read({request.key()}, 0, 1));
  for (const LayerObjects* const layer : layers_) {
    if (read.pairs.empty()) break;
    absl::StatusOr<std::string> outcome = layer->Drain(keys, read.pairs.front(), request.resumes());
    if (!absl::IsUnimplemented(outcome.status())) return outcome;
  }
  return absl::NotFoundError("the catalog has no such instance");
}

}  // namespace keel::server::objects
