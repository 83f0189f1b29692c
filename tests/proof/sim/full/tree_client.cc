#include "tests/proof/sim/full/tree_client.h"

#include "absl/strings/str_cat.h"
#include "server/layers/zookeeper/model/acl.h"

namespace keel::sim {

namespace zk = server::zookeeper;

// One TCP connection. Bytes arrive in order, and may reach the member after the client has given up.
struct TreeClient::Link {
  Replica& member;
  const uint64_t life = member.life();
  bool is_accepted = false;
  std::weak_ptr<zk::Conversation> conversation = {};
  std::string to_member = {};
  SimTime last_arrival = 0;
};

TreeClient::TreeClient(Clientele* shared, TreeTruth* truth, int id)
    : shared_(*shared),
      truth_(*truth),
      own_path_(absl::StrCat("/n", id)),
      random_(world_.Stream("tree client " + own_path_)) {}

void TreeClient::Step() {
  LearnTruth();
  CheckSessionLives();
  if (!shared_.open || shared_.operations >= shared_.operations_max) return;
  world_.At(random_.Between(0, 200 * kMillisecond), [this] { Step(); });
  if (world_.now() < stalled_until_) return;
  if (random_.Chance(0.003)) stalled_until_ = world_.now() + 2 * timeout_;
  const bool is_impatient = random_.Chance(asked_.empty() ? 0.01 : 0.1);
  if (link_ == nullptr || is_impatient || world_.now() - heard_at_ > timeout_ * 2 / 3) return Connect();
  for (int64_t left = random_.Between(1, 4); is_greeted_ && left > 0; --left) AskAtRandom();
}

void TreeClient::Connect() {
  Disconnect();
  Replica& member = *shared_.replicas[random_.Below(shared_.replicas.size())];
  if (!member.serves_clients()) return;
  link_ = std::make_shared<Link>(Link{member});
  heard_at_ = world_.now();
  Send(zk::Encode(0, seen_zxid_, static_cast<int32_t>(timeout_ / kMillisecond), session_, password_));
}

void TreeClient::Disconnect() {
  link_ = nullptr;
  is_greeted_ = false;
  asked_.clear();
}

void TreeClient::AskAtRandom() {
  ++shared_.operations;
  const uint64_t kind = is_reader_ && random_.Chance(0.99) ? 5 + random_.Below(5) : random_.Below(10);
  const std::string path = absl::StrCat("/n", random_.Below(kCount));
  if (kind < 4) return Ask(Op::kSetData, own_path_, zk::Encode(own_path_, zk::Encode(++last_number_), zk::kAnyVersion));
  if (kind == 4) return Ask(Op::kSync, path, zk::Encode(path));
  kind == 5 ? Ask(Op::kPing, "", "") : Ask(Op::kGetData, path, zk::Encode(path, true));
}

void TreeClient::Ask(Op type, const std::string& path, const std::string& body) {
  asked_.push_back({++last_xid_, type, path, last_number_, truth_.highest_zxid});
  Send(zk::Encode(last_xid_, type) + body);
}

void TreeClient::Send(const std::string& frame) {
  if (link_->member.life() != link_->life) return;
  zk::Append(&link_->to_member, frame);
  const size_t size = sizeof(int32_t) + frame.size(), cut = random_.Below(size);
  for (const size_t piece : {cut, size - cut}) {
    link_->member.After(Delay(), [this, link = link_, piece] {
      if (!std::exchange(link->is_accepted, true))
        link->conversation = link->member.zookeeper().Accept({}, [this, link] { OnOutput(link); });
      if (const auto conversation = link->conversation.lock()) conversation->Receive(link->to_member.substr(0, piece));
      link->to_member.erase(0, piece);
    });
  }
}

void TreeClient::OnOutput(const std::shared_ptr<Link>& link) {
  const std::shared_ptr<zk::Conversation> conversation = link->conversation.lock();
  const bool has_ended = conversation->has_ended();
  const std::string bytes(has_ended ? "" : conversation->output());
  if (!has_ended && bytes.empty()) return;
  if (!has_ended) conversation->OnSent(bytes.size());
  link->last_arrival = std::max(link->last_arrival + 1, world_.now() + Delay());
  world_.At(link->last_arrival - world_.now(), [this, link, bytes, has_ended, sent = world_.now()] {
    LearnTruth();
    zk::JuteReader in(bytes);
    for (std::string_view frame; link == link_ && in.Read(frame);) {
      heard_at_ = world_.now();
      is_greeted_ ? OnFrame(frame) : OnGreeting(frame);
      if (zk::Decode<int32_t>(frame) == -1) continue;
      // The member measures a margin of up to a third of the timeout, and the leader both, each by its own clock.
      const double skew = shared_.options.sim.clock_skew;
      trusted_until_ =
          sent + static_cast<SimTime>(static_cast<double>(timeout_) * (4 / (3 + 3 * skew) - 1 / (3 - 3 * skew)));
    }
    CheckSessionLives();
    if (!has_ended || link != link_) return;
    // A client that is cut off together with its member cannot save its session elsewhere.
    if (is_reader_ && is_greeted_ && random_.Chance(0.7)) stalled_until_ = trusted_until_;
    Disconnect();
  });
}

void TreeClient::OnGreeting(std::string_view frame) {
  int32_t unused = 0, timeout_millis = 0;
  const int64_t before = session_;
  zk::JuteReader(frame).Read(unused, timeout_millis, session_, password_);
  world_.Trace(own_path_, " has session ", session_, " at ", link_->member.node());
  if (timeout_millis == 0) {
    expired_.Reached();
    lives_.Require(!shared_.oracle.model().current().contains(zk::LeaseKey(before)),
                   [] { return "a live session is called expired"; });
    watches_.clear();
    return Disconnect();
  }
  resumed_.Reached(session_ == before);
  is_greeted_ = true;
  std::vector<std::string> watched;
  watched.reserve(watches_.size());
  for (const auto& watch : watches_) watched.push_back(watch.first);
  Ask(Op::kSetWatches, "", zk::Encode(seen_zxid_, watched, 0, 0));
  if (session_ == before && truth_.nodes.contains(own_path_)) return;
  constexpr int32_t kEphemeralSequential = 3;
  Ask(Op::kCreate, "", zk::Encode(own_path_, zk::Encode(int64_t{0}), zk::UnpackAcl(""), 0));
  Ask(Op::kCreate, "", zk::Encode(own_path_ + "/", zk::Data(), zk::UnpackAcl(""), kEphemeralSequential));
}

void TreeClient::OnFrame(std::string_view frame) {
  zk::JuteReader in(frame);
  int32_t xid = 0, unused = 0;
  int64_t zxid = 0;
  zk::Error error = zk::Error::kOk;
  in.Read(xid, zxid, error);
  if (xid == -1) {
    std::string path;
    zk::EventType type = {};  // NOLINT(bugprone-invalid-enum-default-initialization): Read() sets it.
    in.Read(type, unused, path);
    never_back_.Require(type != zk::EventType::kDeleted, [&] { return "the member does not know " + path + " yet"; });
    restored_watch_fired_.Reached(zxid == -1);
    notified_first_.Require(watches_.contains(path) && truth_.nodes[path].rbegin()->first > watches_[path],
                            [&] { return own_path_ + " is notified of " + path + " without a watch or a change"; });
    watches_.erase(path);
    return;
  }
  in_order_.Require(!asked_.empty() && asked_.front().xid == xid,
                    [&] { return absl::StrCat("reply ", xid, " is out of order"); });
  const Asked asked = asked_.front();
  asked_.pop_front();
  world_.Trace(own_path_, " gets the reply to type ", static_cast<int>(asked.type), " ", asked.path, " at zxid ", zxid);
  CheckWatches(zxid);
  if (asked.type == Op::kSetData && error == zk::Error::kOk) confirmed_number_ = asked.last_number;
  const int64_t seen_before = std::exchange(seen_zxid_, zxid);
  never_back_.Require(zxid >= seen_before, [&] { return absl::StrCat("zxid ", zxid, " follows ", seen_before); });
  truth_.highest_zxid = std::max(truth_.highest_zxid, zxid);
  if (asked.type == Op::kSync)
    sync_sees_all_.Require(zxid >= asked.highest_zxid,
                           [&] { return absl::StrCat("a sync after zxid ", asked.highest_zxid, " reaches ", zxid); });
  if (asked.type == Op::kGetData) CheckRead(asked, zxid, in);
}

void TreeClient::CheckRead(const Asked& asked, int64_t zxid, zk::JuteReader& body) {
  int32_t size = 0;
  int64_t number = 0, czxid = 0, mzxid = 0;
  const bool exists = body.Read(size, number, czxid, mzxid);
  CheckWatches(mzxid);
  std::pair<int64_t, int64_t> wanted;
  if (const auto node = truth_.nodes.find(asked.path); node != truth_.nodes.end()) {
    const auto later = node->second.upper_bound(zxid);
    if (later != node->second.begin()) wanted = {std::prev(later)->first, std::prev(later)->second.number};
  }
  never_back_.Require(wanted == std::pair(mzxid, number), [&] {
    return absl::StrCat(asked.path, " at zxid ", zxid, " shows mzxid ", mzxid, " instead of ", wanted.first);
  });
  if (asked.path == own_path_) {
    in_order_.Require(confirmed_number_ <= number && number <= asked.last_number, [&] {
      return absl::StrCat("a read after the writes ", confirmed_number_, " to ", asked.last_number, " sees ", number);
    });
  }
  if (exists) watches_.emplace(asked.path, mzxid);
}

void TreeClient::CheckWatches(int64_t zxid) {
  for (const auto& watch : watches_) {
    const auto& versions = truth_.nodes.at(watch.first);
    const auto change = versions.upper_bound(watch.second);
    notified_first_.Require(change == versions.end() || change->first > zxid, [&] {
      return absl::StrCat(own_path_, " sees zxid ", zxid, " before the change of ", watch.first, " at ", change->first);
    });
  }
}

void TreeClient::CheckSessionLives() {
  if (session_ == 0 || world_.now() >= trusted_until_) return;
  lives_.Require(shared_.oracle.model().current().contains(zk::LeaseKey(session_)), [&] {
    return absl::StrCat(own_path_, " trusts an ended session until ", FormatTime(trusted_until_));
  });
}

void TreeClient::LearnTruth() {
  const Model& model = shared_.oracle.model();
  while (truth_.revision < model.revision()) {
    for (const Model::Event& event : model.EventsOf(++truth_.revision)) {
      if (!event.key.starts_with(zk::NodeKey("/n")) || !event.pair.has_value()) continue;
      zk::Node node;
      int32_t size = 0;
      int64_t number = 0;
      zk::JuteReader(event.pair->value).Read(node, size, number);
      auto& versions = truth_.nodes[zk::PathOfNodeKey(event.key)];
      const TreeTruth::Version last = versions.empty() ? TreeTruth::Version() : versions.rbegin()->second;
      // Writes may be lost with their connection, but none takes effect twice or after a later one.
      in_order_.Require(number - last.number >= node.version - last.version, [&] {
        return absl::StrCat("write ", number, " of ", event.key, " takes effect after write ", last.number);
      });
      versions[node.mzxid] = {number, node.version};
    }
  }
}

}  // namespace keel::sim
