#pragma once

// DNS messages as values. Only message.cc knows their wire format, which it parses with the C library's resolver.

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "server/layers/discovery/dns/names.h"

namespace keel::server::dns {

enum class Transport { kUdp, kTcp };
enum class Type : uint16_t {
  kA = 1,
  kNs = 2,
  kCname = 5,
  kSoa = 6,
  kPtr = 12,
  kTxt = 16,
  kAaaa = 28,
  kSrv = 33,
  kAny = 255
};
enum class Rcode : uint8_t {
  kOk = 0,
  kFormErr = 1,
  kServFail = 2,
  kNxDomain = 3,
  kNotImp = 4,
  kRefused = 5,
  kBadVers = 16
};

// A question with every option that resolvers send is far shorter.
inline constexpr size_t kQueryBytesMax = 4096;

struct Query {
  uint16_t id = 0;
  uint8_t opcode = 0;
  bool wants_recursion = false;
  bool has_edns = false;
  std::string
      name_as_sent;  // In wire format, and in the sender's case of letters. Empty if the question is unreadable.
  Labels name;
  Type type = Type::kA;
  uint16_t record_class = 0;
  size_t reply_bytes_max = 0;
  Rcode objection = Rcode::kOk;  // The reply, if the query is not one that this server answers.
};

// An A or AAAA record has `address`, a TXT record `text`, an SRV record `target` and the numbers, and the others
// `target`. A record with both a target and an address also gets an additional record for its target.
struct Record {
  Type type = Type::kA;
  std::string address;
  Labels target;
  uint16_t port = 0;
  uint16_t weight = 0;
  std::string text = {};
  Labels owner = {};  // It is empty for the question's name.
};

struct Reply {
  Rcode rcode = Rcode::kOk;
  Labels zone;  // If set, the reply is authoritative, and has the zone's SOA unless it has answers.
  std::vector<Record> answers;
  // These are the addresses of the SRV targets that are host names.
  std::map<Labels, std::vector<Record>> additional = {};
};

// Returns nullopt for a packet that must get no reply: a reply itself, or one without a whole header.
std::optional<Query> ParseQuery(std::string_view packet, Transport transport);

// No reply to `query` holds more answers than this.
size_t AnswersMax(const Query& query);

// Leaves out the additional records, and then the answers, that do not fit. Only the latter sets the TC bit.
std::string EncodeReply(const Query& query, const Reply& reply);

}  // namespace keel::server::dns
