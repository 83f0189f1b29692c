// Golden bytes: what is on disk does not change by accident.

#include "absl/strings/escaping.h"
#include "gtest/gtest.h"
#include "storage/state/index_entry.h"
#include "storage/state/meta_codec.h"
#include "storage/state/record.h"
#include "storage/state/record_run.h"
#include "storage/state/value_cache.h"
#include "storage/state/varint.h"

namespace keel::storage {
namespace {

std::string Hex(std::string_view bytes) {
  return absl::BytesToHexString(absl::string_view(bytes.data(), bytes.size()));
}

std::string Stored(const Record& record) {
  std::string stored;
  AppendRecord(record, &stored);
  return stored;
}

TEST(VarintTest, EveryLengthComesBackWithAndWithoutMoreBehindIt) {
  for (int bits = 0; bits <= 64; ++bits) {
    for (const int less : {0, 1}) {
      const uint64_t number = (bits == 64 ? ~uint64_t{0} : (uint64_t{1} << bits) - 1) - (bits > 0 ? less : 0);
      char buffer[kVarintBytesMax];
      const std::string varint(buffer, static_cast<size_t>(PutVarint(number, buffer) - buffer));
      EXPECT_EQ(VarintBytes(number), varint.size());
      for (const std::string& rest : {std::string(), std::string("\xff\xff"), std::string(20, '\x81')}) {
        const std::string all = varint + rest;
        std::string_view bytes = all;
        uint64_t read = 0;
        ASSERT_TRUE(TakeVarint(&bytes, &read)) << number;
        EXPECT_EQ(read, number);
        EXPECT_EQ(bytes, rest);
      }
      for (size_t cut = 0; cut < varint.size(); ++cut) {
        std::string_view bytes = std::string_view(varint).substr(0, cut);
        uint64_t read = 0;
        EXPECT_FALSE(TakeVarint(&bytes, &read));
        EXPECT_EQ(bytes.size(), cut);
      }
      // The same number in one byte more.
      std::string longer = varint;
      longer.back() = static_cast<char>(longer.back() | 0x80);
      longer.push_back('\0');
      for (const std::string& rest : {std::string(), std::string(10, 'x')}) {
        const std::string all = longer + rest;
        std::string_view bytes = all;
        uint64_t read = 0;
        EXPECT_FALSE(TakeVarint(&bytes, &read)) << number;
      }
    }
  }
}

TEST(RecordCodecTest, KeySortsByRevisionThenSub) {
  EXPECT_EQ(Hex(EncodeRecordKey({Revision(0x0102), 3})), "000000000000010200000003");
  EXPECT_LT(EncodeRecordKey({Revision(255), 9}), EncodeRecordKey({Revision(256), 0}));
  EXPECT_EQ(DecodeRecordKey(EncodeRecordKey({Revision(7), 8})), (ChangeId{Revision(7), 8}));
  EXPECT_FALSE(DecodeRecordKey("short").has_value());
  EXPECT_FALSE(DecodeRecordKey(std::string(12, '\0')).has_value());
}

TEST(RecordCodecTest, EveryDecoderRefusesASubRevisionOutOfRange) {
  for (const int32_t sub : {-1, 0, kSubMax, kSubMax + 1, INT32_MAX}) {
    SCOPED_TRACE(sub);
    const bool is_valid = sub == 0 || sub == kSubMax;
    const ChangeId change{Revision(7), sub};
    EXPECT_EQ(DecodeRecordKey(EncodeRecordKey(change)).has_value(), is_valid);
    EXPECT_EQ(DecodeChange(EncodeChange(change)).has_value(), is_valid);
    EXPECT_EQ(DecodeCompaction(EncodeCompaction({.next = change})).has_value(), is_valid);

    Record record;
    record.kv = SharedBytes("kv");
    record.previous = change;
    record.lineage.depth = 1;
    EXPECT_EQ(DecodeRecord(Stored(record)).has_value(), is_valid) << "previous record";
    size_t size = 0;
    IndexEntry entry{.mod = change};
    EXPECT_EQ(CheckEntry(EncodedEntry(entry, {}).bytes(), &size), is_valid) << "index entry";

    record.previous = entry.mod = {Revision(8), 0};
    record.lineage.depth = 257;
    for (const int32_t place : {0, 1}) {
      record.previous.place = entry.mod.place = place;
      record.lineage.shortcuts.fill(change);
      EXPECT_EQ(DecodeRecord(Stored(record)).has_value(), is_valid) << "shortcut of a record";
      EXPECT_EQ(CheckEntry(EncodedEntry(entry, record.lineage).bytes(), &size), is_valid) << "shortcut of an entry";
    }
  }
}

TEST(RecordCodecTest, AShortcutToANegativeRevisionIsRefused) {
  for (const int64_t revision : {int64_t{7}, int64_t{-1}, INT64_MIN}) {
    SCOPED_TRACE(revision);
    Record record;
    record.kv = SharedBytes("kv");
    record.previous = {Revision(8), 0};
    record.lineage.depth = 17;
    record.lineage.shortcuts[0] = {Revision(revision), 0};
    EXPECT_EQ(DecodeRecord(Stored(record)).has_value(), revision > 0);
    size_t size = 0;
    EXPECT_EQ(CheckEntry(EncodedEntry({.mod = {Revision(9), 0}}, record.lineage).bytes(), &size), revision > 0);
  }
}

TEST(RecordCodecTest, TheKeyOfAPairIsFoundWithoutTheRest) {
  const std::string pair = EncodeKeyValue({.key = std::string(300, 'k'), .mod = Revision(7), .value = "v"});
  EXPECT_EQ(KeyOfKeyValue(pair), std::string(300, 'k'));
  EXPECT_EQ(KeyOfKeyValue(pair).data(), pair.data() + 3) << "a copy";
  EXPECT_EQ(KeyOfKeyValue(EncodeKeyValue({.key = {}, .mod = Revision(7), .value = "v"})), "");
}

TEST(RecordCodecTest, HeaderNamesThePreviousRecord) {
  Record record;
  record.kv = SharedBytes("kv");
  EXPECT_EQ(Hex(Stored(record)), "006b76");
  record.tombstone = true;
  record.previous = {Revision(0x0a0b), 2};
  record.previous_bytes = 77;
  record.lineage.depth = 1;
  EXPECT_EQ(Hex(Stored(record)), "030b0a000000000000020000004d000000016b76");
  std::string stored = Stored(record);
  std::optional<RecordView> view = DecodeRecord(stored);
  ASSERT_TRUE(view.has_value());
  EXPECT_TRUE(view->tombstone);
  EXPECT_EQ(view->previous, record.previous);
  EXPECT_EQ(view->previous_bytes, 77u);
  EXPECT_EQ(view->kv, "kv");
  EXPECT_EQ(StoredBytes(record), 12u + 18u + 2u);
  EXPECT_EQ(StoredBytes(stored), StoredBytes(record));

  record.previous.place = 2;
  stored = Stored(record);
  EXPECT_EQ(Hex(stored), "070b0a000000000000020000004d00000002016b76");
  view = DecodeRecord(stored);
  ASSERT_TRUE(view.has_value());
  EXPECT_EQ(view->previous.place, 2);
  EXPECT_EQ(StoredBytes(stored), StoredBytes(record));
}

TEST(RecordCodecTest, ADeepRecordHasShortcutsToItsOlderOnes) {
  Record record;
  record.kv = SharedBytes("kv");
  record.previous = {Revision(0x0a0b), 0};
  record.lineage.depth = 257;
  record.lineage.shortcuts[0] = {Revision(0x0a0b), 0};
  record.lineage.shortcuts[1] = {Revision(5), 3};
  std::string stored = Stored(record);
  EXPECT_EQ(Hex(stored),
            "020b0a0000000000000000000000000000"
            "8102"
            "8b1400"
            "0503"
            "6b76");
  std::optional<RecordView> view = DecodeRecord(stored);
  ASSERT_TRUE(view.has_value());
  EXPECT_EQ(view->lineage, record.lineage);
  EXPECT_EQ(view->kv, "kv");
  EXPECT_EQ(StoredBytes(stored), StoredBytes(record));
  const size_t header = stored.size() - record.kv.size();
  for (size_t cut = 1; cut < header; ++cut) EXPECT_FALSE(DecodeRecord(stored.substr(0, cut)).has_value()) << cut;

  record.lineage.shortcuts[1].place = 3;
  stored = Stored(record);
  EXPECT_EQ(Hex(stored),
            "060b0a000000000000000000000000000000"
            "8102"
            "8b1400"
            "0563"
            "6b76");
  view = DecodeRecord(stored);
  ASSERT_TRUE(view.has_value());
  EXPECT_EQ(view->lineage, record.lineage);
  EXPECT_EQ(view->lineage.shortcuts[1].place, 3);
  EXPECT_EQ(StoredBytes(stored), StoredBytes(record));
}

TEST(RunCodecTest, ConsecutiveChangesAreOneValue) {
  Record record;
  record.kv = SharedBytes("kv");
  const size_t bytes = StoredBytes(record) - kRecordKeyBytes;
  RunBuilder run;
  ASSERT_FALSE(run.Takes({Revision(7), 0}, bytes)) << "the first one begins a run";
  EXPECT_EQ(run.Add({Revision(7), 0}, bytes, record).place, 1);
  EXPECT_FALSE(run.Takes({Revision(7), 1}, bytes)) << "the place would not tell the first change";
  EXPECT_FALSE(run.Takes({Revision(9), 0}, bytes)) << "a gap";
  ASSERT_TRUE(run.Takes({Revision(8), 0}, bytes));
  const ChangeId second = run.Add({Revision(8), 0}, bytes, record);
  EXPECT_EQ(second.place, 2);
  EXPECT_EQ(Hex(run.key()), "000000000000000700000000ff");
  EXPECT_EQ(Hex(run.value()), "03006b7603006b76");
  EXPECT_EQ(Hex(EncodeStoredKey(second)), Hex(run.key()));
  EXPECT_EQ(Hex(EncodeMarkKey(second)), "00000000000000070000000002");
  EXPECT_LT(EncodeMarkKey(second), run.key());
  EXPECT_EQ(Hex(EncodeStoredKey({Revision(8), 0})), Hex(EncodeRecordKey({Revision(8), 0}))) << "it lies by itself";

  const std::optional<StoredKey> mark = DecodeStoredKey(EncodeMarkKey(second));
  ASSERT_TRUE(mark.has_value());
  EXPECT_EQ(mark->kind, StoredKey::Kind::kMark);
  EXPECT_EQ(mark->change, (ChangeId{Revision(7), 0}));
  EXPECT_EQ(mark->change.place, 2);
  EXPECT_EQ(DecodeStoredKey(run.key())->kind, StoredKey::Kind::kRun);
  EXPECT_EQ(DecodeStoredKey(EncodeRecordKey(second))->kind, StoredKey::Kind::kRecord);
  EXPECT_EQ(DecodeStoredKey(EncodeRecordKey(second) + '\0'), std::nullopt);
  EXPECT_EQ(DecodeStoredKey(EncodeRecordKey(second) + '\x11'), std::nullopt) << "no run is that long";
  EXPECT_EQ(DecodeStoredKey(run.key() + '\xff'), std::nullopt);
}

TEST(RunCodecTest, TheLaterChangesOfARevisionMakeARunToo) {
  Record record;
  record.kv = SharedBytes("kv");
  const size_t bytes = StoredBytes(record) - kRecordKeyBytes;
  RunBuilder run;
  run.Add({Revision(7), 1}, bytes, record);
  ASSERT_TRUE(run.Takes({Revision(7), 2}, bytes));
  EXPECT_FALSE(run.Takes({Revision(8), 0}, bytes));
  const ChangeId second = run.Add({Revision(7), 2}, bytes, record);
  EXPECT_EQ(RunOf(second), (ChangeId{Revision(7), 1}));
  EXPECT_EQ(ChangeAt(RunOf(second), 2), second);
}

TEST(RunCodecTest, ARunEndsAtABlockOrAtItsLastPlace) {
  RunBuilder small;
  Record record;
  record.kv = SharedBytes("kv");
  for (int i = 0; i < kPlaceMax; ++i) {
    ASSERT_EQ(small.Takes({Revision(7 + i), 0}, 3), i > 0) << i;
    small.Add({Revision(7 + i), 0}, 3, record);
  }
  EXPECT_FALSE(small.Takes({Revision(7 + kPlaceMax), 0}, 3));

  record.kv = SharedBytes(std::string(1000, 'x'));
  RunBuilder usual;
  int records = 0;
  do {
    usual.Add({Revision(7 + records), 0}, 1001, record);
    ++records;
  } while (usual.Takes({Revision(7 + records), 0}, 1001));
  EXPECT_EQ(records, 4);
  usual.Clear();
  usual.Add({Revision(7), 0}, 1001, record);
  EXPECT_FALSE(usual.Takes({Revision(8), 0}, 1 << 20)) << "who reads the small one would read the big one";
}

TEST(RecordCodecTest, DamageIsNoticed) {
  EXPECT_FALSE(DecodeRecord("").has_value());
  EXPECT_FALSE(DecodeRecord("\x04").has_value()) << "unknown flag";
  EXPECT_FALSE(DecodeRecord("\x02short").has_value());
  EXPECT_FALSE(DecodeKeyValue("\x0a\x05"
                              "abc")
                   .has_value())
      << "shorter than it says";
  EXPECT_FALSE(DecodeKeyValue("\x18\x01\x10\x01").has_value()) << "out of order";
  EXPECT_FALSE(DecodeKeyValue("\x3a\x01x").has_value()) << "unknown field";
}

TEST(RecordCodecTest, KeyValueIsProtobufByteForByte) {
  struct Case {
    std::string name, key, value;
    int64_t create, mod, version, lease;
  };
  const Case cases[] = {
      {"usual", "foo", "bar", 2, 3, 2, 0},
      {"lease", "foo", "bar", 2, 300, 2, 1234567890123},
      {"negative lease", "foo", "", 2, 3, 2, -5},
      {"tombstone", "foo", "", 0, 9, 0, 0},
      {"zero bytes", std::string("\0\0", 2), std::string("\0", 1), 1, 1, 1, 1},
      {"long", std::string(300, 'k'), std::string(70000, 'v'), 1 << 20, INT64_MAX, 128, INT64_MIN},
  };
  for (const Case& c : cases) {
    SCOPED_TRACE(c.name);
    mvccpb::KeyValue message;
    message.set_key(c.key);
    message.set_value(c.value);
    message.set_create_revision(c.create);
    message.set_mod_revision(c.mod);
    message.set_version(c.version);
    message.set_lease(c.lease);
    std::string bytes = EncodeKeyValue({.key = c.key,
                                        .create = Revision(c.create),
                                        .mod = Revision(c.mod),
                                        .version = c.version,
                                        .value = c.value,
                                        .lease = LeaseId(c.lease)});
    EXPECT_EQ(bytes, message.SerializeAsString());
    std::optional<KeyValueFields> fields = DecodeKeyValue(bytes);
    ASSERT_TRUE(fields.has_value());
    mvccpb::KeyValue filled;
    FillKeyValue(*fields, WithValue::kYes, &filled);
    EXPECT_EQ(filled.SerializeAsString(), bytes);
  }
}

TEST(MetaCodecTest, PointIsOneValue) {
  StatePoint point{.applied = {.index = 1, .term = 2},
                   .current = Revision(4),
                   .compact = Revision(-1),
                   .hash = 0xfe,
                   .written_bytes = 9};
  EXPECT_EQ(Hex(EncodePoint(point)),
            "0100000000000000"
            "0200000000000000"
            "0400000000000000"
            "ffffffffffffffff"
            "fe00000000000000"
            "0900000000000000");
  EXPECT_EQ(DecodePoint(EncodePoint(point)), point);
  EXPECT_FALSE(DecodePoint("short").has_value());
  point.compact = Revision(5);
  EXPECT_FALSE(DecodePoint(EncodePoint(point)).has_value()) << "compacted beyond the present";
}

TEST(MetaCodecTest, CompactionMembersAlarmsLeases) {
  CompactionProgress progress{.next = {Revision(5), 1}, .finished = Revision(4), .freed_bytes = 6};
  EXPECT_EQ(Hex(EncodeCompaction(progress)),
            "0500000000000000"
            "01000000"
            "0400000000000000"
            "0600000000000000");
  EXPECT_EQ(Hex(GoneKey("k")), "676f6e652f6b");
  EXPECT_EQ(Hex(EncodeChange({Revision(5), 1})), "050000000000000001000000");
  EXPECT_EQ(DecodeChange(EncodeChange({Revision(5), 1})), (ChangeId{Revision(5), 1}));
  EXPECT_FALSE(DecodeChange(EncodeChange({Revision(0), 1})).has_value());
  EXPECT_EQ(DecodeCompaction(EncodeCompaction(progress)), progress);
  progress.stopped_at = Revision(5);
  EXPECT_EQ(Hex(EncodeCompaction(progress)).substr(56), "0500000000000000");
  EXPECT_EQ(DecodeCompaction(EncodeCompaction(progress)), progress);

  EXPECT_EQ(Hex(EncodeFormat(kFormat)), "02000000");
  EXPECT_EQ(Hex(MemberKey(1)),
            "6d656d6265722f"
            "0000000000000001");
  MemberRecord member{.id = 3, .name = "n", .peer_urls = {"p"}, .client_urls = {"c"}, .learner = true};
  EXPECT_EQ(Hex(EncodeMember(member)),
            "0803"
            "12016e"
            "1a0170"
            "220163");  // Who is a learner, the membership says.
  EXPECT_EQ(DecodeMember(EncodeMember(member))->peer_urls, member.peer_urls);

  const DirectoryRecord directory{.id = 7, .starts = 2};
  EXPECT_EQ(Hex(EncodeDirectory(directory)),
            "0700000000000000"
            "0200000000000000");
  EXPECT_EQ(DecodeDirectory(EncodeDirectory(directory)), directory);
  EXPECT_EQ(DecodeIdKey(kRemovedPrefix, RemovedKey(9)), 9u);
  EXPECT_EQ(DecodeIdKey(kRemovedPrefix, DirectoryKey(9)), std::nullopt);

  Alarm alarm{.member_id = 2, .type = 1};
  EXPECT_EQ(Hex(AlarmKey(alarm)),
            "616c61726d2f"
            "0000000000000002"
            "00000001");
  EXPECT_EQ(DecodeAlarmKey(AlarmKey(alarm)), alarm);
  EXPECT_EQ(EncodeRaisedBy(RaisedBy::kMember), "");
  EXPECT_EQ(Hex(EncodeRaisedBy(RaisedBy::kHand)), "01");
  for (const RaisedBy by : {RaisedBy::kMember, RaisedBy::kHand}) EXPECT_EQ(DecodeRaisedBy(EncodeRaisedBy(by)), by);
  EXPECT_EQ(DecodeRaisedBy("2"), std::nullopt);

  LeaseRecord lease{.id = LeaseId(-1), .granted_ttl = 60, .remaining_ttl = 5, .grant_index = 9};
  EXPECT_EQ(Hex(LeaseKey(lease.id)),
            "6c656173652f"
            "ffffffffffffffff");
  EXPECT_EQ(Hex(EncodeLease(lease)),
            "3c00000000000000"
            "0500000000000000"
            "0900000000000000");
  std::optional<LeaseRecord> decoded = DecodeLease(LeaseKey(lease.id), EncodeLease(lease));
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(decoded->id, lease.id);
  EXPECT_EQ(decoded->grant_index, 9u);
}

TEST(MetaCodecTest, AMembershipIsReadBackAndEveryCutOfItIsDamage) {
  const StoredMembership membership{
      .index = 5, .voters = {1, 2}, .outgoing_voters = {1, 3}, .learners = {4}, .next_learners = {3}};
  const std::string stored = EncodeMembership(membership);
  EXPECT_EQ(Hex(stored),
            "0500000000000000"
            "02000000"
            "0100000000000000"
            "0200000000000000"
            "02000000"
            "0100000000000000"
            "0300000000000000"
            "01000000"
            "0400000000000000"
            "01000000"
            "0300000000000000");
  EXPECT_EQ(DecodeMembership(stored), membership);
  for (size_t size = 0; size < stored.size(); ++size) EXPECT_EQ(DecodeMembership(stored.substr(0, size)), std::nullopt);
  EXPECT_EQ(DecodeMembership(stored + "x"), std::nullopt);
}

Record RecordOf(size_t bytes) {
  Record record;
  record.kv = SharedBytes(std::string(bytes, 'x'));
  return record;
}

TEST(ValueCacheTest, StaysWithinItsBytesAndKeepsWhatIsUsed) {
  ValueCache cache(256u << 10);
  ChangeId hot{Revision(1), 0};
  cache.Insert(hot, RecordOf(100));
  for (int64_t i = 2; i < 5000; ++i) {
    for (int reads = 0; reads < 2; ++reads) cache.Insert({Revision(i), 0}, RecordOf(100));
    ASSERT_TRUE(cache.Find(hot).has_value()) << "after " << i;
    ASSERT_LE(cache.bytes(), 256u << 10);
  }
  EXPECT_FALSE(cache.Find({Revision(2), 0}).has_value());
  EXPECT_TRUE(cache.Find({Revision(4999), 0}).has_value());
}

TEST(ValueCacheTest, OnceItIsFullWhatIsReadAgainComesIn) {
  ValueCache cache(256u << 10);
  const auto read = [&cache](int64_t first, int64_t last) {
    int hits = 0;
    for (int64_t i = first; i <= last; ++i) {
      const ChangeId change{Revision(i / 100 + 1), static_cast<int32_t>(i % 100)};
      if (cache.Find(change).has_value()) {
        ++hits;
      } else {
        cache.Insert(change, RecordOf(100));
      }
    }
    return hits;
  };
  read(1, 5000);
  const int held = read(1, 400);
  EXPECT_GT(held, 350);
  // So many once, and none of them takes the place of what is there.
  read(10001, 15000);
  EXPECT_EQ(read(1, 400), held);
  // Others that come again and again are taken instead, but for the few that share the place of their notes.
  for (int i = 0; i < 5; ++i) read(20001, 20200);
  EXPECT_GT(read(20001, 20200), 180);
}

TEST(ValueCacheTest, BigRecordsAndOtherChangesAreMisses) {
  ValueCache cache(16u << 10);
  cache.Insert({Revision(1), 0}, RecordOf(1u << 20));
  EXPECT_FALSE(cache.Find({Revision(1), 0}).has_value());
  cache.Insert({Revision(2), 1}, RecordOf(10));
  EXPECT_FALSE(cache.Find({Revision(2), 0}).has_value());
  EXPECT_TRUE(cache.Find({Revision(2), 1}).has_value());
  cache.Erase({Revision(2), 1});
  EXPECT_FALSE(cache.Find({Revision(2), 1}).has_value());
}

TEST(ValueCacheTest, WhatWasWrittenIsFoundByItsChangeUntilNewerTakesItsPlace) {
  ValueCache cache(64u << 10);
  int64_t revision = 1;
  for (int batch = 0; batch < 100; ++batch) {
    std::vector<std::pair<ChangeId, Record>> written;
    for (int i = 0; i < 7; ++i, ++revision) {
      for (int32_t sub = 0; sub <= i % 3; ++sub) {  // Revisions of one, two and three changes.
        written.emplace_back(ChangeId{Revision(revision), sub}, RecordOf(static_cast<size_t>(revision % 50)));
      }
    }
    const ChangeId first = written.front().first;
    const ChangeId last = written.back().first;
    cache.Append(std::move(written));
    ASSERT_LE(cache.bytes(), 64u << 10);
    for (const ChangeId change : {first, last}) {
      const std::optional<Record> found = cache.Find(change);
      ASSERT_TRUE(found.has_value()) << change;
      EXPECT_EQ(found->kv.size(), RecordOf(static_cast<size_t>(change.revision.value() % 50)).kv.size());
    }
    EXPECT_FALSE(cache.Find({last.revision, last.sub + 1}).has_value());
    EXPECT_FALSE(cache.Find({last.revision + 1, 0}).has_value());
  }
  EXPECT_FALSE(cache.Find({Revision(2), 0}).has_value());
}

TEST(ValueCacheTest, WhatWasWrittenAndReadOutlivesWhatWasOnlyWritten) {
  ValueCache cache(256u << 10);
  for (int64_t revision = 1; revision <= 3000; ++revision) {
    cache.Append({{{Revision(revision), 0}, RecordOf(10)}});
    if (revision == 1) {
      EXPECT_TRUE(cache.Find({Revision(1), 0}).has_value());
    }
  }
  EXPECT_TRUE(cache.Find({Revision(1), 0}).has_value());
  EXPECT_FALSE(cache.Find({Revision(2), 0}).has_value());
  cache.Erase({Revision(1), 0});
  cache.Erase({Revision(3000), 0});
  EXPECT_FALSE(cache.Find({Revision(1), 0}).has_value());
  EXPECT_FALSE(cache.Find({Revision(3000), 0}).has_value());
  EXPECT_TRUE(cache.Find({Revision(2999), 0}).has_value());
}

TEST(ValueCacheTest, NoBytesMeansNoCache) {
  ValueCache cache(0);
  cache.Insert({Revision(1), 0}, RecordOf(0));
  EXPECT_FALSE(cache.Find({Revision(1), 0}).has_value());
  cache.Append({{{Revision(2), 0}, RecordOf(0)}});
  EXPECT_FALSE(cache.Find({Revision(2), 0}).has_value());
}

}  // namespace
}  // namespace keel::storage
