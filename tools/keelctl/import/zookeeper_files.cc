#include "tools/keelctl/import/zookeeper_files.h"

#include <snappy.h>
#include <zlib.h>
#include <algorithm>
#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/transport/net/gzip.h"

namespace keel::ctl {

namespace zk = server::zookeeper;

namespace {

template <typename... Parts>
absl::Status BadZooKeeperFile(const Parts&... parts) {
  return absl::DataLossError(absl::StrCat(parts...));
}

int64_t Adler32(std::string_view bytes) {
  return static_cast<int64_t>(adler32_z(1, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

bool ReadFileHeader(zk::JuteReader& in, std::string_view magic) {
  int32_t skipped = 0, format = 0;
  int64_t database = 0;
  return in.rest().starts_with(magic) && in.Read(skipped, format, database) && format == 2;
}

// The upper half of a zxid is an epoch, and the lower half counts the epoch's transactions.
bool IsNextZxid(int64_t last, int64_t next) {
  return next - 1 == last || (next >> 32 > last >> 32 && (next & UINT32_MAX) <= 1);
}

// A snapshot encodes the kind of a node in its owner. Version 3.5.3 marked a TTL with the sign bit alone.
constexpr auto kTtlMark = static_cast<int64_t>(uint64_t{0xff} << 56);

int64_t EncodeOwner(const zk::Node& node) {
  if (node.kind == zk::Kind::kContainer) return INT64_MIN;
  return node.kind == zk::Kind::kTtl ? kTtlMark | node.owner : node.owner;
}

void DecodeOwner(zk::Node* node) {
  const int64_t mark = node->owner & ~zk::kTtlMillisMax;
  if (node->owner == INT64_MIN) {
    node->kind = zk::Kind::kContainer;
    node->owner = 0;
  } else if (mark == kTtlMark || mark == INT64_MIN) {
    node->kind = zk::Kind::kTtl;
    node->owner &= zk::kTtlMillisMax;
  } else if (node->owner != 0) {
    node->kind = zk::Kind::kEphemeral;
  }
}

template <typename Key, typename Value>
struct JutePair {
  Key key = {};  // NOLINT(bugprone-invalid-enum-default-initialization): the reader sets it.
  Value value = {};

  static auto Fields(auto& self) { return std::tie(self.key, self.value); }
};

}  // namespace

absl::StatusOr<std::optional<std::string>> UnpackZooKeeperSnapshot(std::string_view file, size_t bytes_max) {
  constexpr size_t kSnappyHeaderBytes = 16;
  if (file.starts_with("\x1f\x8b")) return server::Gunzip(file, bytes_max);
  if (!file.starts_with("\x82SNAPPY") || file.size() < kSnappyHeaderBytes) return std::nullopt;
  std::string plain;
  for (zk::JuteReader in(file.substr(kSnappyHeaderBytes)); !in.rest().empty();) {
    std::string_view block;
    size_t size = 0;
    if (!in.Read(block) || !snappy::IsValidCompressedBuffer(block.data(), block.size()))
      return BadZooKeeperFile("damaged Snappy data");
    snappy::GetUncompressedLength(block.data(), block.size(), &size);
    if (plain.size() + size > bytes_max) return BadZooKeeperFile("larger than ", bytes_max, " when unpacked");
    plain.resize(plain.size() + size);
    snappy::RawUncompress(block.data(), block.size(), plain.data() + plain.size() - size);
  }
  return plain;
}

// ZooKeeper takes the bytes from java.util.Random, whose specification fixes this generator.
std::string ZooKeeperPasswordOf(int64_t session) {
  constexpr uint64_t kSecret = 0xB3415C00, kMultiplier = 0x5DEECE66D, kIncrement = 11;
  std::string password;
  for (uint64_t state = static_cast<uint64_t>(session) ^ kSecret ^ kMultiplier; password.size() < zk::kPasswordBytes;) {
    state = state * kMultiplier + kIncrement;
    AppendLittleEndian32(static_cast<uint32_t>(state >> 16), &password);
  }
  return password;
}

std::string EncodeZooKeeperSnapshot(const std::map<std::string, zk::WholeNode>& nodes,
                                    const std::map<int64_t, int32_t>& session_timeouts) {
  std::string file = "ZKSN" + zk::Encode(2, int64_t{-1}, static_cast<int32_t>(session_timeouts.size()));
  for (const auto& [id, millis] : session_timeouts) zk::Append(&file, id, millis);
  std::map<std::string, int64_t> acls;
  for (const auto& [path, whole] : nodes) acls.try_emplace(whole.node.acl, std::ssize(acls) + 1);
  zk::Append(&file, static_cast<int32_t>(acls.size()));
  for (const auto& [packed, number] : acls) zk::Append(&file, number, zk::UnpackAcl(packed));
  // The root has the empty path, because a slash ends the nodes and the file.
  const std::string end = "/";
  for (const auto& [path, whole] : nodes) {
    const zk::Node& node = whole.node;
    zk::Append(&file, path == end ? "" : path, whole.data, acls[node.acl], node.czxid, node.mzxid, node.ctime,
               node.mtime, node.version, whole.children.created, node.aversion, EncodeOwner(node),
               whole.children.pzxid);
  }
  zk::Append(&file, end);
  zk::Append(&file, Adler32(file), end);
  return file;
}

struct ZooKeeperImage::Transaction {
  int64_t session = 0;
  int32_t xid = 0;
  int64_t zxid = 0;
  int64_t millis = 0;
  zk::Op type = zk::Op::kError;
};

absl::Status ZooKeeperImage::ReadSnapshot(std::string_view file, int64_t zxid) {
  zxid_ = zxid;
  zk::JuteReader in(file);
  if (!ReadFileHeader(in, "ZKSN")) return BadZooKeeperFile("it is not a ZooKeeper snapshot of format 2");
  const bool is_whole = ReadTree(in);
  const size_t size = file.size() - in.rest().size();
  int64_t checksum = 0;
  if (!is_whole || !in.Read(checksum)) return BadZooKeeperFile("it is cut or damaged near byte ", size);
  return checksum == Adler32(file.substr(0, size)) ? absl::OkStatus() : BadZooKeeperFile("its checksum is wrong");
}

void ZooKeeperImage::BeginEmpty() {
  lacks_snapshot_ = true;
  AddBuiltInNodes();
}

void ZooKeeperImage::AddBuiltInNodes() {
  for (const std::string_view path : zk::kBuiltInPaths)
    nodes_.try_emplace(std::string(path), zk::WholeNode{.path = std::string(path), .data = ""});
}

bool ZooKeeperImage::ReadTree(zk::JuteReader& in) {
  std::vector<JutePair<int64_t, int32_t>> sessions;
  std::vector<JutePair<int64_t, zk::Acl>> listed_acls;
  if (!in.Read(sessions, listed_acls)) return false;
  for (const auto& session : sessions) session_timeouts_[session.key] = session.value;
  std::map<int64_t, std::string> acls = {{-1, ""}};
  for (const auto& acl : listed_acls) acls[acl.key] = zk::PackAcl(acl.value);
  for (zk::WholeNode whole; in.Read(whole.path); whole = {}) {
    if (whole.path == "/") return true;
    if (whole.path.empty()) whole.path = "/";
    zk::Node& node = whole.node;
    int64_t acl = 0;
    if (!in.Read(whole.data, acl, node.czxid, node.mzxid, node.ctime, node.mtime, node.version, whole.children.created,
                 node.aversion, node.owner, whole.children.pzxid))
      break;
    // An ACL may be newer than the table. The log then has it, which Finish() checks.
    node.acl = acls.contains(acl) ? acls[acl] : zk::Encode(zk::Acl());
    DecodeOwner(&node);
    if (whole.path != zk::kConfigPath)
      newest_in_snapshot_ = std::max({newest_in_snapshot_, node.mzxid, whole.children.pzxid});
    Add(std::move(whole));
  }
  return false;
}

absl::Status ZooKeeperImage::ReplayLog(std::string_view file) {
  constexpr char kEndOfEntry = 'B';
  constexpr size_t kHeaderBytes = 16;
  // ZooKeeper fills a log with zeros in advance, and may have stopped before the first entry.
  const std::string_view written = file.substr(0, file.find_last_not_of('\0') + 1);
  if (written.empty()) return absl::OkStatus();
  if (zk::JuteReader in(file); !ReadFileHeader(in, "ZKLG"))
    return BadZooKeeperFile("it is not a ZooKeeper log of format 2");
  for (size_t at = kHeaderBytes; at < written.size();) {
    zk::JuteReader in(written.substr(at));
    int64_t checksum = 0;
    std::string_view payload;
    const bool is_whole = in.Read(checksum, payload) && !in.rest().empty();
    if (!is_whole && written.back() != kEndOfEntry) {
      warnings_.insert(absl::StrCat("the transaction after zxid 0x", absl::Hex(zxid_),
                                    " is incomplete and left out, as ZooKeeper would do"));
      break;
    }
    if (!is_whole || in.rest()[0] != kEndOfEntry || checksum != Adler32(payload))
      return BadZooKeeperFile("the entry at byte ", at, " is damaged");
    KEEL_RETURN_IF_ERROR(ReplayEntry(payload));
    at = written.size() - in.rest().size() + sizeof kEndOfEntry;
  }
  return absl::OkStatus();
}

absl::Status ZooKeeperImage::ReplayEntry(std::string_view payload) {
  zk::JuteReader in(payload);
  Transaction txn;
  if (!in.Read(txn.session, txn.xid, txn.zxid, txn.millis, txn.type))
    return BadZooKeeperFile("a transaction has no header");
  if (txn.zxid <= zxid_) return absl::OkStatus();
  // A single server counts from epoch 0, and an ensemble from epoch 1.
  if (lacks_snapshot_ && zxid_ == 0 && txn.zxid != 1 && txn.zxid != (int64_t{1} << 32) + 1)
    return BadZooKeeperFile("there is no snapshot, and the logs begin only at zxid 0x", absl::Hex(txn.zxid),
                            "; check that this is the dataDir");
  if (!IsNextZxid(zxid_, txn.zxid))
    return BadZooKeeperFile("the transactions between zxid 0x", absl::Hex(zxid_), " and 0x", absl::Hex(txn.zxid),
                            " are missing");
  zxid_ = txn.zxid;
  if (txn.type == zk::Op::kMulti ? ReplayMulti(txn, in) : Replay(txn, in.rest())) return absl::OkStatus();
  return BadZooKeeperFile("transaction 0x", absl::Hex(zxid_), " of type ", static_cast<int>(txn.type),
                          " is malformed or unknown");
}

bool ZooKeeperImage::ReplayMulti(Transaction txn, zk::JuteReader& in) {
  using Step = JutePair<zk::Op, std::string_view>;
  std::vector<Step> steps;
  if (!in.Read(steps)) return false;
  return std::ranges::count(steps, zk::Op::kError, &Step::key) > 0 || std::ranges::all_of(steps, [&](const Step& step) {
           txn.type = step.key;
           return Replay(txn, step.value);
         });
}

bool ZooKeeperImage::Replay(const Transaction& txn, std::string_view record) {
  using zk::Op;
  zk::JuteReader in(record);
  if (zk::IsCreate(txn.type)) return ReplayCreate(txn, in);
  if (txn.type == Op::kError || txn.type == Op::kCheck || txn.type == Op::kReconfig) return true;
  if (txn.type == Op::kCreateSession) return in.Read(session_timeouts_[txn.session]);
  if (txn.type == Op::kCloseSession) {
    // Since version 3.6 the record lists the nodes, which the snapshot may have missed.
    std::vector<std::string> paths;
    if (!in.Read(paths)) paths.clear();
    paths.insert(paths.end(), ephemerals_[txn.session].begin(), ephemerals_[txn.session].end());
    for (const std::string& path : paths) Delete(path);
    ephemerals_.erase(txn.session);
    session_timeouts_.erase(txn.session);
    return true;
  }
  std::string path;
  if (!in.Read(path)) return false;
  if (txn.type == Op::kDelete || txn.type == Op::kDeleteContainer) {
    Delete(path);
    return true;
  }
  zk::WholeNode deleted_later;
  zk::WholeNode& whole = nodes_.contains(path) ? nodes_[path] : deleted_later;
  if (txn.type == Op::kSetData) {
    whole.node.mzxid = txn.zxid;
    whole.node.mtime = txn.millis;
    return in.Read(whole.data, whole.node.version);
  }
  zk::Acl acl;
  if (txn.type != Op::kSetAcl || !in.Read(acl, whole.node.aversion)) return false;
  whole.node.acl = zk::PackAcl(acl);
  return true;
}

bool ZooKeeperImage::ReplayCreate(const Transaction& txn, zk::JuteReader& in) {
  zk::WholeNode whole{.node = {txn.zxid, txn.zxid, txn.millis, txn.millis}, .children = {.pzxid = txn.zxid}};
  zk::Node& node = whole.node;
  if (txn.type == zk::Op::kCreateContainer) node.kind = zk::Kind::kContainer;
  if (txn.type == zk::Op::kCreateTtl) node.kind = zk::Kind::kTtl;
  zk::Acl acl;
  bool is_ephemeral = false;
  int32_t siblings_created = 0;
  if (!in.Read(whole.path, whole.data, acl) || (node.kind == zk::Kind::kPersistent && !in.Read(is_ephemeral)) ||
      !in.Read(siblings_created) || (node.kind == zk::Kind::kTtl && !in.Read(node.owner))) {
    return false;
  }
  if (is_ephemeral) {
    node.kind = zk::Kind::kEphemeral;
    node.owner = txn.session;
  }
  node.acl = zk::PackAcl(acl);
  Delete(whole.path);  // The snapshot may have a later state of it. This also sets the parent's pzxid.
  if (zk::WholeNode* const parent = Find(zk::ParentOf(whole.path))) parent->children.created = siblings_created;
  Add(std::move(whole));
  return true;
}

void ZooKeeperImage::Add(zk::WholeNode whole) {
  if (whole.node.kind == zk::Kind::kEphemeral) ephemerals_[whole.node.owner].insert(whole.path);
  zk::WholeNode& place = nodes_[whole.path];
  place = std::move(whole);
}

void ZooKeeperImage::Delete(const std::string& path) {
  if (zk::WholeNode* const parent = Find(zk::ParentOf(path))) parent->children.pzxid = zxid_;
  if (const zk::WholeNode* const whole = Find(path)) ephemerals_[whole->node.owner].erase(path);
  nodes_.erase(path);
}

zk::WholeNode* ZooKeeperImage::Find(const std::string& path) {
  const auto found = nodes_.find(path);
  return found == nodes_.end() ? nullptr : &found->second;
}

void ZooKeeperImage::WarnAbout(const zk::AclEntry& entry) {
  constexpr size_t kSha1Characters = 28;
  const zk::Identity& who = entry.who;
  if (!zk::ResolveAcl({entry}, {}).has_value()) {
    warnings_.insert("no client can match some ACL entries of the scheme " + who.scheme +
                     "; change them with the login of --zookeeper-super-digest");
  } else if (who.scheme == zk::kSaslScheme) {
    warnings_.insert(
        "some ACLs name SASL logins, for which every member needs version 0.4, and --zookeeper-jaas-file or "
        "--zookeeper-keytab");
  } else if (who.scheme == "digest" && who.id.size() - who.id.find(':') != 1 + kSha1Characters) {
    warnings_.insert(
        "some ACLs have digests that are not of SHA-1; set --zookeeper-digest-algorithm to ZooKeeper's digestAlg");
  }
}

absl::Status ZooKeeperImage::Finish() {
  if (lacks_snapshot_ && zxid_ == 0) return BadZooKeeperFile("there is neither a snapshot nor a transaction");
  if (newest_in_snapshot_ > zxid_)
    return BadZooKeeperFile("the snapshot needs the log up to zxid 0x", absl::Hex(newest_in_snapshot_),
                            ", but that ends at 0x", absl::Hex(zxid_));
  AddBuiltInNodes();
  nodes_[zk::kConfigPath].data = "";  // Curator would turn to the servers that it names.
  for (const auto& [path, whole] : nodes_) {
    zk::WholeNode* const parent = zk::IsValidPath(path) ? Find(zk::ParentOf(path)) : nullptr;
    const zk::Acl acl = zk::UnpackAcl(whole.node.acl);
    if (parent == nullptr || parent->node.kind == zk::Kind::kEphemeral || acl.empty())
      return BadZooKeeperFile("the node ", path, " lacks a valid path, a parent or its ACL");
    if (path != "/") ++parent->children.count;
    // Like ZooKeeper at its start, Keel soon deletes the nodes of a session that is not listed.
    if (whole.node.kind == zk::Kind::kEphemeral) session_timeouts_.try_emplace(whole.node.owner, 1);
    if (whole.data.has_value() && whole.data->size() >= size_t{1} << 20)
      warnings_.insert(
          "clients can rewrite the nodes of over 1 MiB only if --zookeeper-max-request-bytes is raised like "
          "jute.maxbuffer");
    if (parent->path == "/zookeeper/quota")
      warnings_.insert("quotas are copied, but not enforced; `keelctl namespace set` limits the whole tree");
    for (const zk::AclEntry& entry : acl) WarnAbout(entry);
  }
  return absl::OkStatus();
}

}  // namespace keel::ctl
