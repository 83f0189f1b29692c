#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "server/transport/net/gzip.h"
#include "server/transport/rpc/grpc_framing.h"
#include "server/transport/rpc/outgoing_bytes.h"
#include "server/transport/rpc/ping_guard.h"
#include "server/transport/rpc/rpc_headers.h"
#include "server/transport/rpc/rpc_methods.h"
#include "server/transport/rpc/send_room.h"

namespace keel::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

std::string Framed(const std::string& message) { return std::string(GrpcPrefix(message.size()).view()) + message; }

TEST(MessageReaderTest, MessagesAreWholeHoweverTheirBytesCome) {
  const std::string bytes = Framed("one") + Framed("") + Framed(std::string(1000, 'x')) + Framed("last");
  for (size_t piece = 1; piece <= bytes.size(); piece = piece < 20 ? piece + 1 : piece * 2) {
    SCOPED_TRACE(piece);
    MessageReader reader(1000);
    std::vector<std::string> messages;
    for (size_t at = 0; at < bytes.size(); at += piece) {
      ASSERT_TRUE(reader.Take(std::string_view(bytes).substr(at, piece), &messages).ok());
    }
    EXPECT_THAT(messages, ElementsAre("one", "", std::string(1000, 'x'), "last"));
    EXPECT_FALSE(reader.is_amid());
  }
}

TEST(MessageReaderTest, WhatIsTooLargeIsRefusedByItsPrefix) {
  MessageReader reader(1000);
  std::vector<std::string> messages;
  EXPECT_TRUE(reader.Take(Framed(std::string(1000, 'x')), &messages).ok());
  EXPECT_EQ(messages.size(), 1u);
  EXPECT_EQ(reader.Take(GrpcPrefix(1001).view(), &messages),
            absl::ResourceExhaustedError("grpc: received message larger than max (1001 vs. 1000)"));
}

std::string Compressed(const std::string& packed) {
  std::string framed = Framed(packed);
  framed[0] = 1;
  return framed;
}

TEST(MessageReaderTest, CompressedMessagesAreUnpackedAmongOthers) {
  MessageReader reader(1000);
  reader.ExpectGzip();
  std::vector<std::string> messages;
  const std::string first(1000, 'x');
  ASSERT_TRUE(reader.Take(Compressed(Gzip(first)) + Framed("plain") + Compressed(Gzip("")), &messages).ok());
  EXPECT_THAT(messages, ElementsAre(first, "plain", ""));
  EXPECT_FALSE(reader.is_amid());
}

TEST(MessageReaderTest, WhatCannotBeUnpackedIsRefused) {
  const std::string packed = Gzip("some text");
  struct Case {
    bool announced;
    std::string bytes, why;
  };
  for (const Case& tried :
       {Case{false, Compressed(packed), "grpc: compressed flag set with identity or empty encoding"},
        Case{true, Compressed(packed.substr(0, packed.size() - 3)), "it ends too early"},
        Case{true, Compressed(""), "it ends too early"}, Case{true, Compressed("no gzip at all"), "damaged gzip data"},
        Case{true, Compressed(packed + "x"), "damaged gzip data"},
        Case{true, std::string("\x02\0\0\0\x01z", 6), "unexpected payload format 2"}}) {
    MessageReader reader(1000);
    if (tried.announced) reader.ExpectGzip();
    std::vector<std::string> messages;
    const absl::Status status = reader.Take(tried.bytes, &messages);
    EXPECT_EQ(status.code(), absl::StatusCode::kInternal);
    EXPECT_THAT(std::string(status.message()), HasSubstr(tried.why));
    EXPECT_THAT(messages, IsEmpty());
  }
}

TEST(GzipTest, WhatIsTooLargeIsKnownBeforeItIsUnpacked) {
  const std::string packed = Gzip(std::string(100 << 20, 'x'));
  ASSERT_LT(packed.size(), 1u << 20);
  EXPECT_EQ(Gunzip(packed, 1000).status().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(Gunzip(Gzip(std::string(1001, 'x')), 1000).status().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(Gunzip(Gzip(std::string(500, 'x')) + Gzip(std::string(500, 'y')), 1000).value_or(""),
            std::string(500, 'x') + std::string(500, 'y'));
}

TEST(PercentEncodingTest, TextsComeBackAsTheyWere) {
  std::string all;
  for (int c = 0; c < 256; ++c) all.push_back(static_cast<char>(c));
  for (const std::string& text : {std::string("etcdserver: no leader"), std::string("100 %"), all, std::string("ü")}) {
    const std::string encoded = PercentEncode(text);
    EXPECT_TRUE(std::all_of(encoded.begin(), encoded.end(), [](char c) { return c >= 0x20 && c < 0x7f; })) << encoded;
    EXPECT_EQ(PercentDecode(encoded), text);
  }
  EXPECT_EQ(PercentEncode("etcdserver: no leader"), "etcdserver: no leader");
  EXPECT_EQ(PercentDecode("50% off, %zz, %4"), "50% off, %zz, %4");
}

TEST(OutgoingBytesTest, SentInPiecesOfAnySizeTheyAreTheMessagesFramed) {
  Payload blocks("head");
  blocks.blocks = {std::string(5000, 'b'), "", "tail"};
  for (const size_t piece : {size_t{1}, size_t{3}, size_t{700}, size_t{100000}}) {
    OutgoingBytes outgoing;
    std::string expected;
    std::string sent;
    for (int i = 0; i < 300; ++i) {
      const std::string message(static_cast<size_t>(i) * 37 % 6000, static_cast<char>('a' + i % 26));
      outgoing.Add(Payload(message));
      expected += Framed(message);
      if (i % 7 == 0) {
        outgoing.Add(blocks);
        expected += Framed(Payload(blocks).ToString());
      }
      outgoing.MoveTo(&sent, std::min(piece, outgoing.size()));
    }
    while (!outgoing.empty()) outgoing.MoveTo(&sent, std::min(piece, outgoing.size()));
    EXPECT_EQ(sent, expected) << piece;
  }
}

TEST(OutgoingBytesTest, WhatAMessageHoldsIsLetGoOfWithItsLastByte) {
  const auto held = std::make_shared<int>(7);
  Payload message(std::string(100, 'x'));
  message.blocks = {std::string(100, 'y')};
  message.held = held;
  OutgoingBytes outgoing;
  outgoing.Add(std::move(message));
  std::string sent;
  outgoing.MoveTo(&sent, outgoing.size() - 1);
  EXPECT_GT(held.use_count(), 1);
  outgoing.MoveTo(&sent, 1);
  EXPECT_EQ(held.use_count(), 1);
}

TEST(TimeoutTest, EveryUnitAndNothingElse) {
  EXPECT_EQ(ParseTimeout("2H"), absl::Hours(2));
  EXPECT_EQ(ParseTimeout("3M"), absl::Minutes(3));
  EXPECT_EQ(ParseTimeout("4S"), absl::Seconds(4));
  EXPECT_EQ(ParseTimeout("100m"), absl::Milliseconds(100));
  EXPECT_EQ(ParseTimeout("0u"), absl::ZeroDuration());
  EXPECT_EQ(ParseTimeout("99999999n"), absl::Nanoseconds(99999999));
  for (const char* text : {"", "m", "5", "-5m", "+5m", " 5m", "5 m", "5.5m", "123456789m", "5x", "5mm"}) {
    EXPECT_EQ(ParseTimeout(text), std::nullopt) << text;
  }
}

TEST(RpcMethodsTest, WhatIsUnknownIsNamed) {
  RpcMethods methods;
  methods.Add("a.B", "C", {});
  EXPECT_NE(methods.Find("/a.B/C"), nullptr);
  EXPECT_EQ(methods.Find("/a.B/D"), nullptr);
  EXPECT_EQ(methods.Unknown("/a.B/D"), absl::UnimplementedError("unknown method D for service a.B"));
  EXPECT_EQ(methods.Unknown("/x.Y/D"), absl::UnimplementedError("unknown service x.Y"));
  EXPECT_EQ(methods.Unknown("nonsense").code(), absl::StatusCode::kUnimplemented);
}

TEST(PingGuardTest, PingsWithinTheMinimumAreCountedAndTheThirdIsTooMuch) {
  PingGuard guard(absl::Seconds(5));
  absl::Time now = absl::UnixEpoch();
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(guard.OnPing(now += absl::Seconds(5), true));
  EXPECT_TRUE(guard.OnPing(now += absl::Seconds(4), true));
  EXPECT_TRUE(guard.OnPing(now += absl::Seconds(4), true));
  EXPECT_FALSE(guard.OnPing(now += absl::Seconds(4), true));
}

TEST(PingGuardTest, WithoutACallEvenSlowPingsAreTooMany) {
  PingGuard guard(absl::Seconds(5));
  absl::Time now = absl::UnixEpoch();
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(guard.OnPing(now += absl::Minutes(1), false)) << i;
  EXPECT_FALSE(guard.OnPing(now += absl::Minutes(1), false));
}

TEST(PingGuardTest, WhoIsSentSomethingMayPing) {
  PingGuard guard(absl::Seconds(5));
  absl::Time now = absl::UnixEpoch();
  for (int i = 0; i < 100; ++i) {
    guard.OnSent();
    EXPECT_TRUE(guard.OnPing(now += absl::Milliseconds(1), true));
  }
}

TEST(SendRoomTest, WhoIsToldToWaitIsToldOnceToGoOn) {
  SendRoom room;
  EXPECT_TRUE(room.Take(60 << 10));
  EXPECT_FALSE(room.Give(10 << 10));
  EXPECT_FALSE(room.Take(60 << 10));
  EXPECT_FALSE(room.Give(60 << 10));
  EXPECT_TRUE(room.Give(40 << 10));
  EXPECT_FALSE(room.Give(10 << 10));
  EXPECT_TRUE(room.Take(1));
}

}  // namespace
}  // namespace keel::server
