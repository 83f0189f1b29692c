#include "server/member/repair/peers_file.h"

#include <sstream>

#include "absl/strings/str_format.h"
#include "base/crc32c.h"
#include "storage/data_files.h"
#include "storage/disk.h"

namespace keel::server {
namespace {

std::string PeersPath(const std::string& data_dir) { return data_dir + "/" + storage::kPeersName; }

std::string EncodePeers(const std::vector<PeerStart>& peers) {
  std::string text;
  for (const PeerStart& peer : peers) {
    absl::StrAppendFormat(&text, "%016x %016x %016x %016x\n", peer.member_id, peer.directory.id, peer.directory.starts,
                          peer.process);
  }
  return text + absl::StrFormat("crc %08x\n", Crc32c(text));
}

}  // namespace

absl::StatusOr<std::vector<PeerStart>> ReadPeersFile(const std::string& data_dir) {
  const absl::StatusOr<std::string> read = storage::ReadWhole(storage::Disk::Real(), PeersPath(data_dir));
  if (!read.ok() && !absl::IsNotFound(read.status()) && !storage::IsDeviceError(read.status())) return read.status();
  const std::string text = read.value_or("");
  std::istringstream in(text);
  std::vector<PeerStart> peers;
  for (PeerStart peer;
       in >> std::hex >> peer.member_id >> peer.directory.id >> peer.directory.starts >> peer.process;) {
    peers.push_back(peer);
  }
  if (EncodePeers(peers) != text) peers.clear();
  return peers;
}

absl::Status WritePeersFile(const std::string& data_dir, const std::vector<PeerStart>& peers) {
  return storage::ReplaceFile(storage::Disk::Real(), PeersPath(data_dir), EncodePeers(peers));
}

}  // namespace keel::server
