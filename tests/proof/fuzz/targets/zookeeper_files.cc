// Input: a ZooKeeper snapshot without its checksum, and then records of transactions, or one whole log.

#include "tools/keelctl/import/zookeeper_files.h"
#include <snappy.h>
#include <zlib.h>
#include "base/check.h"
#include "server/layers/zookeeper/model/acl.h"
#include "server/transport/net/gzip.h"
#include "tests/proof/fuzz/input.h"
#include "tests/proof/fuzz/target.h"

namespace keel::fuzz {
namespace zookeeper_files_target {

namespace zk = server::zookeeper;
using zk::Encode, zk::Op;

int64_t ChecksumOf(const std::string& bytes) {
  return static_cast<int64_t>(adler32_z(1, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

std::string LogOf(const std::vector<std::string>& transactions) {
  std::string log = "ZKLG" + Encode(2, int64_t{0});
  for (const std::string& payload : transactions) log += Encode(ChecksumOf(payload), payload) + "B";
  return log + std::string(16, '\0');
}

bool Run(std::string_view input) {
  const std::vector<std::string> records = SplitRecords(input);
  const auto unpacked = ctl::UnpackZooKeeperSnapshot(records[0], 1 << 20);
  if (!unpacked.ok()) return false;
  const std::string snapshot = unpacked->value_or(records[0]);
  const std::string log =
      records.back().starts_with("ZK") ? records.back() : LogOf({records.begin() + 1, records.end()});
  ctl::ZooKeeperImage image;
  if (!image.ReadSnapshot(snapshot + Encode(ChecksumOf(snapshot)), 0).ok() || !image.ReplayLog(log).ok() ||
      !image.Finish().ok())
    return false;
  int64_t children = 0;
  for (const auto& [path, whole] : image.nodes()) {
    KEEL_CHECK(zk::PathOfNodeKey(zk::NodeKey(whole.path)) == path && image.nodes().contains(zk::ParentOf(path)))
        << path;
    KEEL_CHECK(whole.node.kind != zk::Kind::kEphemeral || image.session_timeouts().contains(whole.node.owner)) << path;
    children += whole.children.count;
  }
  KEEL_CHECK(children + 1 == std::ssize(image.nodes()));
  ctl::ZooKeeperImage exported;
  KEEL_CHECK_OK(exported.ReadSnapshot(ctl::EncodeZooKeeperSnapshot(image.nodes(), image.session_timeouts()), 0));
  KEEL_CHECK(exported.nodes().size() == image.nodes().size() &&
             exported.session_timeouts() == image.session_timeouts());
  return true;
}

std::vector<std::string> Seeds() {
  constexpr int64_t kZero = 0, kOne = 1, kSession = 7;
  const std::string a = "/a", b = "/a/b";
  const zk::Acl acl = {{31, {"sasl", "x"}}};
  const auto node = [&](const std::string& path, int64_t owner) {
    return Encode(path, a, kOne, kZero, kZero, kOne, kOne, 0, 0, 0, owner, kZero);
  };
  const std::string snapshot = "ZKSN" + Encode(2, kZero, 1, kSession, 4000, 1, kOne, acl) + node("", 0) +
                               node(a, INT64_MIN) + node("/e", kSession) + Encode(std::string("/"));
  std::vector<std::string> log;
  for (const std::string& body :
       {Encode(Op::kCreateSession, 4000), Encode(Op::kCreate, b, a, acl, true, 1), Encode(Op::kSetAcl, b, acl, 1),
        Encode(Op::kMulti, 2, Op::kSetData, Encode(a, b, 1), Op::kDelete, Encode(b)),
        Encode(Op::kCreateTtl, b, a, acl, 2, kOne), Encode(Op::kCloseSession, 0)}) {
    log.push_back(Encode(kSession, 0, std::ssize(log) + 1, kOne) + body);
  }
  std::string block;
  snappy::Compress(snapshot.data(), snapshot.size(), &block);
  return {JoinRecords({snapshot, JoinRecords(log)}), JoinRecords({server::Gzip(snapshot), LogOf(log)}),
          JoinRecords({"\x82SNAPPY" + Encode(false, 1, 1, block), log[0]})};
}

}  // namespace zookeeper_files_target

Target ZooKeeperFilesTarget() {
  return {"zookeeper_files", &zookeeper_files_target::Seeds, &zookeeper_files_target::Run};
}

}  // namespace keel::fuzz
