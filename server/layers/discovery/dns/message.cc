#include "server/layers/discovery/dns/message.h"

#include <algorithm>
#include <cstdlib>
#include <initializer_list>
#include <memory>
#include <set>
#include "absl/strings/ascii.h"
#include "base/check.h"
#include "base/string_view.h"
#include "server/layers/discovery/dns/ldns.h"

namespace keel::server::dns {
namespace {

constexpr size_t kPlainUdpBytes = 512;
constexpr size_t kEdnsBytesMax = 8192;  // HAProxy asks for this much.
constexpr size_t kTcpBytesMax = 65535;
constexpr size_t kOptRecordBytes = 11;
constexpr size_t kRecordFieldBytes = 10;  // Type, class, TTL and length.
constexpr size_t kPointerBytes = 2;       // An answer's name points at the question's, or at a CNAME's target.

using Packet = std::unique_ptr<ldns_pkt, decltype(&ldns_pkt_free)>;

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

ldns_rdf* Field(ldns_rdf_type type, const std::string& bytes) {
  return ldns_rdf_new_frm_data(type, bytes.size(), bytes.data());
}
ldns_rdf* NameField(const std::string& wire) { return Field(LDNS_RDF_TYPE_DNAME, wire); }
ldns_rdf* Field16(uint16_t number) { return ldns_native2rdf_int16(LDNS_RDF_TYPE_INT16, number); }
ldns_rdf* Field32(uint32_t number) { return ldns_native2rdf_int32(LDNS_RDF_TYPE_INT32, number); }

// Nothing may be cached, because a failing instance must leave at once.
ldns_rr* NewRecord(const std::string& owner, Type type, std::initializer_list<ldns_rdf*> fields) {
  ldns_rr* const record = ldns_rr_new();
  ldns_rr_set_owner(record, NameField(owner));
  ldns_rr_set_type(record, static_cast<ldns_rr_type>(type));
  ldns_rr_set_ttl(record, 0);
  for (ldns_rdf* const field : fields) ldns_rr_push_rdf(record, field);
  return record;
}

ldns_rr* NewAddress(const std::string& owner, const std::string& address) {
  const bool is_v4 = address.size() == LDNS_IP4ADDRLEN;
  return NewRecord(owner, is_v4 ? Type::kA : Type::kAaaa,
                   {Field(is_v4 ? LDNS_RDF_TYPE_A : LDNS_RDF_TYPE_AAAA, address)});
}

// The zone is never transferred, so of its numbers only the last matters: the TTL of a negative answer.
ldns_rr* NewSoa(const std::string& zone) {
  return NewRecord(zone, Type::kSoa,
                   {NameField("\002ns" + zone), NameField("\012hostmaster" + zone), Field32(1), Field32(3600),
                    Field32(600), Field32(86400), Field32(0)});
}

ldns_rr* NewAnswer(const std::string& owner, const Record& record) {
  switch (record.type) {
    case Type::kSoa:
      return NewSoa(owner);
    case Type::kTxt: {
      ldns_rr* const texts = NewRecord(owner, record.type, {});
      for (size_t at = 0; at == 0 || at < record.text.size(); at += UINT8_MAX) {
        const std::string part = record.text.substr(at, UINT8_MAX);
        ldns_rr_push_rdf(texts, Field(LDNS_RDF_TYPE_STR, static_cast<char>(part.size()) + part));
      }
      return texts;
    }
    case Type::kNs:
    case Type::kPtr:
    case Type::kCname:
      return NewRecord(owner, record.type, {NameField(WireName(record.target))});
    case Type::kSrv:
      return NewRecord(owner, record.type,
                       {Field16(1), Field16(record.weight), Field16(record.port), NameField(WireName(record.target))});
    default:
      return NewAddress(owner, record.address);
  }
}

// Adds the record if it fits into `space`, and frees it otherwise.
bool AddIfItFits(ldns_pkt* packet, ldns_pkt_section section, ldns_rr* record, size_t* space) {
  size_t bytes = ldns_rr_uncompressed_size(record);
  if (section == LDNS_SECTION_ANSWER) bytes -= ldns_rdf_size(ldns_rr_owner(record)) - kPointerBytes;
  if (bytes > *space) {
    ldns_rr_free(record);
    return false;
  }
  *space -= bytes;
  return ldns_pkt_push_rr(packet, section, record);
}

void AddSections(const Query& query, const Reply& reply, ldns_pkt* packet) {
  ldns_rr* const question = NewRecord(query.name_as_sent, query.type, {});
  ldns_rr_set_class(question, static_cast<ldns_rr_class>(query.record_class));
  ldns_pkt_push_rr(packet, LDNS_SECTION_QUESTION, question);
  size_t space = query.reply_bytes_max - LDNS_HEADER_SIZE - query.name_as_sent.size() - 2 * sizeof(uint16_t) -
                 (query.has_edns ? kOptRecordBytes : 0);
  for (const Record& record : reply.answers) {
    if (!AddIfItFits(packet, LDNS_SECTION_ANSWER,
                     NewAnswer(record.owner.empty() ? query.name_as_sent : WireName(record.owner), record), &space)) {
      return ldns_pkt_set_tc(packet, true);
    }
  }
  if (reply.answers.empty() && !reply.zone.empty()) {
    AddIfItFits(packet, LDNS_SECTION_AUTHORITY, NewSoa(WireName(reply.zone)), &space);
  }
  std::set<Labels> added;
  for (const Record& record : reply.answers) {
    if (record.target.empty() || record.address.empty() || !added.insert(record.target).second) continue;
    if (!AddIfItFits(packet, LDNS_SECTION_ADDITIONAL, NewAddress(WireName(record.target), record.address), &space))
      return;
  }
}

Rcode ReadQuestion(const uint8_t* wire, size_t size, Query* query) {
  if (query->opcode != LDNS_PACKET_QUERY) return Rcode::kNotImp;
  // The counts bound the parser's work.
  if (size > kQueryBytesMax || LDNS_QDCOUNT(wire) != 1 || LDNS_ANCOUNT(wire) != 0 || LDNS_NSCOUNT(wire) != 0 ||
      LDNS_ARCOUNT(wire) > 1) {
    return Rcode::kFormErr;
  }
  ldns_pkt* parsed = nullptr;
  if (ldns_wire2pkt(&parsed, wire, size) != LDNS_STATUS_OK) return Rcode::kFormErr;
  const Packet packet(parsed, ldns_pkt_free);
  const ldns_rr* const question = ldns_rr_list_rr(ldns_pkt_question(parsed), 0);
  const ldns_rdf* const name = ldns_rr_owner(question);
  query->name_as_sent.assign(reinterpret_cast<const char*>(ldns_rdf_data(name)), ldns_rdf_size(name));
  query->name = LabelsOf(query->name_as_sent);
  const ldns_rr_type type = ldns_rr_get_type(question);
  query->type = static_cast<Type>(type);
  query->record_class = ldns_rr_get_class(question);
  query->has_edns = ldns_pkt_edns(parsed);
  query->reply_bytes_max =
      std::max(query->reply_bytes_max, std::min<size_t>(ldns_pkt_edns_udp_size(parsed), kEdnsBytesMax));
  if (ldns_pkt_edns_version(parsed) != 0) return Rcode::kBadVers;
  const bool is_transfer = type == LDNS_RR_TYPE_AXFR || type == LDNS_RR_TYPE_IXFR;
  return is_transfer || (query->record_class != LDNS_RR_CLASS_IN && query->record_class != LDNS_RR_CLASS_ANY)
             ? Rcode::kRefused
             : Rcode::kOk;
}

}  // namespace

std::optional<Query> ParseQuery(std::string_view packet, Transport transport) {
  const auto* const wire = reinterpret_cast<const uint8_t*>(packet.data());
  if (packet.size() < LDNS_HEADER_SIZE || LDNS_QR_WIRE(wire) != 0) return std::nullopt;
  Query query{.id = LDNS_ID_WIRE(wire),
              .opcode = static_cast<uint8_t>(LDNS_OPCODE_WIRE(wire)),
              .wants_recursion = LDNS_RD_WIRE(wire) != 0,
              .reply_bytes_max = transport == Transport::kTcp ? kTcpBytesMax : kPlainUdpBytes};
  query.objection = ReadQuestion(wire, packet.size(), &query);
  return query;
}

size_t AnswersMax(const Query& query) {
  return query.reply_bytes_max / (kPointerBytes + kRecordFieldBytes + LDNS_IP4ADDRLEN);
}

std::string EncodeReply(const Query& query, const Reply& reply) {
  const Packet packet(ldns_pkt_new(), ldns_pkt_free);
  ldns_pkt_set_id(packet.get(), query.id);
  ldns_pkt_set_qr(packet.get(), true);
  ldns_pkt_set_rd(packet.get(), query.wants_recursion);
  ldns_pkt_set_aa(packet.get(), !reply.zone.empty());
  const auto rcode = static_cast<uint8_t>(reply.rcode);
  ldns_pkt_set_rcode(packet.get(), rcode & LDNS_RCODE_MASK);
  if (query.has_edns) {
    ldns_pkt_set_edns_udp_size(packet.get(), kQueryBytesMax);
    ldns_pkt_set_edns_extended_rcode(packet.get(), rcode >> 4);
  }
  if (!query.name_as_sent.empty()) AddSections(query, reply, packet.get());
  const std::unique_ptr<ldns_buffer, decltype(&ldns_buffer_free)> buffer(ldns_buffer_new(kPlainUdpBytes),
                                                                         ldns_buffer_free);
  KEEL_CHECK(ldns_pkt2buffer_wire(buffer.get(), packet.get()) == LDNS_STATUS_OK);
  uint8_t* const wire = ldns_buffer_begin(buffer.get());
  LDNS_OPCODE_SET(wire, query.opcode);  // ldns's type of opcodes cannot hold the unassigned ones.
  return {reinterpret_cast<const char*>(wire), ldns_buffer_position(buffer.get())};
}

}  // namespace keel::server::dns
