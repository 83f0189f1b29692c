#include "server/layers/discovery/dns/message.h"

#include <arpa/nameser.h>
#undef DELETE  // This macro of that header would break the sources that are compiled together with this one.

#include <algorithm>
#include <map>
#include <set>
#include "absl/strings/ascii.h"
#include "base/string_view.h"

namespace keel::server::dns {
namespace {

constexpr size_t kPlainUdpBytes = 512;
constexpr size_t kEdnsBytesMax = 8192;  // HAProxy asks for this much.
constexpr size_t kTcpBytesMax = 65535;
constexpr size_t kOptRecordBytes = 11;
constexpr size_t kRecordFieldBytes = 10;  // Type, class, TTL and length.
constexpr size_t kPointerBytes = 2;       // An answer's name points at the question's, or at a CNAME's target.

constexpr uint16_t kPointerMark = 0xc000;
constexpr size_t kPointerOffsetMax = 0x3fff;

// These are the parts of the header's second word (RFC 1035, section 4.1.1).
constexpr uint16_t kReplyFlag = 0x8000;
constexpr uint16_t kAuthoritativeFlag = 0x0400;
constexpr uint16_t kTruncatedFlag = 0x0200;
constexpr uint16_t kRecursionFlag = 0x0100;
constexpr int kOpcodeShift = 11;
constexpr uint16_t kCodeMask = 0xf;

Labels LabelsOf(std::string_view wire) {
  Labels labels;
  while (wire.size() > 1) {
    const std::string_view label = wire.substr(1, static_cast<uint8_t>(wire.front()));
    labels.push_back(absl::AsciiStrToLower(ToAbsl(label)));
    wire.remove_prefix(1 + label.size());
  }
  return labels;
}

std::string WireName(const Labels& labels) {
  std::string wire;
  for (const std::string& label : labels) wire += static_cast<char>(label.size()) + label;
  return wire + '\0';
}

std::string Field16(uint16_t number) { return {static_cast<char>(number >> 8), static_cast<char>(number)}; }
std::string Field32(uint32_t number) { return Field16(number >> 16) + Field16(number); }

// The TTL is zero, because a failing instance must leave at once.
std::string WireRecord(const std::string& owner, Type type, const std::string& data) {
  return owner + Field16(static_cast<uint16_t>(type)) + Field16(ns_c_in) + Field32(0) + Field16(data.size()) + data;
}

std::string WireAddress(const std::string& owner, const std::string& address) {
  return WireRecord(owner, address.size() == NS_INADDRSZ ? Type::kA : Type::kAaaa, address);
}

// The zone is never transferred, so of its numbers only the last matters: the TTL of a negative answer.
std::string WireSoa(const std::string& zone) {
  return WireRecord(zone, Type::kSoa,
                    "\002ns" + zone + "\012hostmaster" + zone + Field32(1) + Field32(3600) + Field32(600) +
                        Field32(86400) + Field32(0));
}

std::string WireAnswer(const std::string& owner, const Record& record) {
  switch (record.type) {
    case Type::kSoa:
      return WireSoa(owner);
    case Type::kTxt: {
      std::string texts;
      for (size_t at = 0; at == 0 || at < record.text.size(); at += UINT8_MAX) {
        const std::string part = record.text.substr(at, UINT8_MAX);
        texts += static_cast<char>(part.size()) + part;
      }
      return WireRecord(owner, record.type, texts);
    }
    case Type::kNs:
    case Type::kPtr:
    case Type::kCname:
      return WireRecord(owner, record.type, WireName(record.target));
    case Type::kSrv:
      return WireRecord(owner, record.type,
                        Field16(1) + Field16(record.weight) + Field16(record.port) + WireName(record.target));
    default:
      return WireAddress(owner, record.address);
  }
}

// This is the part of a reply that follows its header.
struct Sections {
  std::string bytes;
  uint16_t counts[ns_s_max] = {};
  bool is_truncated = false;
};

void AddSections(const Query& query, const Reply& reply, Sections* sections) {
  const size_t space = query.reply_bytes_max - NS_HFIXEDSZ - (query.has_edns ? kOptRecordBytes : 0);
  const auto add_if_it_fits = [&](ns_sect section, const std::string& record, size_t count = 1) {
    if (sections->bytes.size() + record.size() > space) return false;
    sections->bytes += record;
    sections->counts[section] += static_cast<uint16_t>(count);
    return true;
  };
  add_if_it_fits(ns_s_qd,
                 query.name_as_sent + Field16(static_cast<uint16_t>(query.type)) + Field16(query.record_class));
  std::map<Labels, size_t> offsets = {{Labels(), NS_HFIXEDSZ}};
  for (const Record& record : reply.answers) {
    const auto known = offsets.find(record.owner);
    const std::string owner = known == offsets.end() ? WireName(record.owner) : Field16(kPointerMark | known->second);
    sections->is_truncated = !add_if_it_fits(ns_s_an, WireAnswer(owner, record));
    if (sections->is_truncated) return;
    const size_t end = NS_HFIXEDSZ + sections->bytes.size();
    if (record.type == Type::kCname && end <= kPointerOffsetMax) {
      offsets.emplace(record.target, end - WireName(record.target).size());
    }
  }
  if (reply.answers.empty() && !reply.zone.empty()) add_if_it_fits(ns_s_ns, WireSoa(WireName(reply.zone)));
  std::set<Labels> added;
  for (const Record& record : reply.answers) {
    if (record.target.empty() || record.address.empty() || !added.insert(record.target).second) continue;
    if (!add_if_it_fits(ns_s_ar, WireAddress(WireName(record.target), record.address))) return;
  }
  for (const auto& [target, records] : reply.additional) {
    // A resolver would take a part of a name's addresses for all of them (RFC 2181, section 9).
    std::string all;
    for (const Record& record : records) all += WireAddress(WireName(target), record.address);
    if (!added.contains(target)) add_if_it_fits(ns_s_ar, all, records.size());
  }
}

Rcode ReadQuestion(const uint8_t* wire, size_t size, Query* query) {
  if (query->opcode != ns_o_query) return Rcode::kNotImp;
  ns_msg message;
  ns_rr question;
  ns_rr extra = {};
  uint8_t name[NS_MAXCDNAME];
  if (size > kQueryBytesMax || ns_initparse(wire, static_cast<int>(size), &message) != 0 ||
      ns_msg_count(message, ns_s_qd) != 1 || ns_msg_count(message, ns_s_an) != 0 ||
      ns_msg_count(message, ns_s_ns) != 0 || ns_msg_count(message, ns_s_ar) > 1 ||
      ns_parserr(&message, ns_s_qd, 0, &question) != 0 ||
      ns_name_unpack(wire, wire + size, wire + NS_HFIXEDSZ, name, sizeof(name)) < 0 ||
      (ns_msg_count(message, ns_s_ar) == 1 && ns_parserr(&message, ns_s_ar, 0, &extra) != 0)) {
    return Rcode::kFormErr;
  }
  size_t root = 0;
  while (name[root] != 0) root += 1 + name[root];
  query->name_as_sent.assign(reinterpret_cast<const char*>(name), root + 1);
  query->name = LabelsOf(query->name_as_sent);
  query->type = static_cast<Type>(question.type);
  query->record_class = question.rr_class;
  query->has_edns = extra.type == ns_t_opt;
  if (query->has_edns) {
    // An OPT record has the sender's buffer size as its class, and the version in its TTL (RFC 6891).
    query->reply_bytes_max = std::max(query->reply_bytes_max, std::min<size_t>(extra.rr_class, kEdnsBytesMax));
    if (static_cast<uint8_t>(extra.ttl >> 16) != 0) return Rcode::kBadVers;
  }
  const bool is_transfer = question.type == ns_t_axfr || question.type == ns_t_ixfr;
  return is_transfer || (question.rr_class != ns_c_in && question.rr_class != ns_c_any) ? Rcode::kRefused : Rcode::kOk;
}

}  // namespace

std::optional<Query> ParseQuery(std::string_view packet, Transport transport) {
  const auto* const wire = reinterpret_cast<const uint8_t*>(packet.data());
  if (packet.size() < NS_HFIXEDSZ) return std::nullopt;
  const unsigned flags = ns_get16(wire + NS_INT16SZ);
  if ((flags & kReplyFlag) != 0) return std::nullopt;
  Query query{.id = static_cast<uint16_t>(ns_get16(wire)),
              .opcode = static_cast<uint8_t>((flags >> kOpcodeShift) & kCodeMask),
              .wants_recursion = (flags & kRecursionFlag) != 0,
              .reply_bytes_max = transport == Transport::kTcp ? kTcpBytesMax : kPlainUdpBytes};
  query.objection = ReadQuestion(wire, packet.size(), &query);
  return query;
}

size_t AnswersMax(const Query& query) {
  return query.reply_bytes_max / (kPointerBytes + kRecordFieldBytes + NS_INADDRSZ);
}

std::string EncodeReply(const Query& query, const Reply& reply) {
  const auto rcode = static_cast<uint32_t>(reply.rcode);
  Sections sections;
  if (!query.name_as_sent.empty()) AddSections(query, reply, &sections);
  if (query.has_edns) {
    sections.bytes +=
        WireName({}) + Field16(ns_t_opt) + Field16(kQueryBytesMax) + Field32((rcode >> 4) << 24) + Field16(0);
    ++sections.counts[ns_s_ar];
  }
  std::string header = Field16(query.id);
  header += Field16(kReplyFlag | (query.opcode << kOpcodeShift) | (reply.zone.empty() ? 0 : kAuthoritativeFlag) |
                    (sections.is_truncated ? kTruncatedFlag : 0) | (query.wants_recursion ? kRecursionFlag : 0) |
                    (rcode & kCodeMask));
  for (const uint16_t count : sections.counts) header += Field16(count);
  return header + sections.bytes;
}

}  // namespace keel::server::dns
