// Sends random requests to real members and to the model, and expects the same responses and events. KEEL_AUTH_SECONDS
// sets the length of the run, and KEEL_SEED its first seed.

#include "tests/cluster/auth/model.h"

#include <google/protobuf/text_format.h>
#include <google/protobuf/util/message_differencer.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <deque>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "base/check.h"
#include "proto/etcdserver_watch.pb.h"
#include "tests/cluster/auth/etcd_differences.h"
#include "tests/cluster/end_to_end/fixture.h"
#include "tests/support/seed.h"

namespace keel::test {
namespace {

constexpr int kStepsPerEpisode = 3000;
constexpr size_t kOpenWatchesMax = 4;

using Tally = std::map<std::string, int64_t>;

void ClearUnmodelled(google::protobuf::Message* message) {
  const std::set<std::string> unmodelled = {"header", "create_revision", "mod_revision", "version",
                                            "TTL",    "grantedTTL",      "token",        "watch_id"};
  const auto* const reflection = message->GetReflection();
  std::vector<const google::protobuf::FieldDescriptor*> fields;
  reflection->ListFields(*message, &fields);
  for (const auto* field : fields) {
    if (unmodelled.contains(std::string(field->name()))) {
      reflection->ClearField(message, field);
    } else if (field->message_type() != nullptr && !field->is_repeated()) {
      ClearUnmodelled(reflection->MutableMessage(message, field));
    } else if (field->message_type() != nullptr) {
      for (int i = 0; i < reflection->FieldSize(*message, field); ++i)
        ClearUnmodelled(reflection->MutableRepeatedMessage(message, field, i));
    }
  }
}

void ExpectMessage(const MessagePtr& actual, const std::string& text) {
  const MessagePtr expected(actual->New());
  ASSERT_TRUE(google::protobuf::TextFormat::ParseFromString(text, expected.get())) << text;
  ClearUnmodelled(actual.get());
  google::protobuf::util::MessageDifferencer differencer;
  for (const char* unordered : {"perm", "keys", "leases"}) {
    if (const auto* field = actual->GetDescriptor()->FindFieldByName(unordered)) differencer.TreatAsSet(field);
  }
  EXPECT_TRUE(differencer.Compare(*expected, *actual))
      << "expected " << text << "\n but got " << actual->ShortDebugString();
}

std::string CancelText(const std::string& outcome) {
  const char* const code = outcome == kDenied     ? "PermissionDenied"
                           : outcome == kBadToken ? "Unauthenticated"
                                                  : "InvalidArgument";
  return absl::StrCat("canceled:true cancel_reason:'rpc error: code = ", code,
                      " desc =", outcome.substr(outcome.find(' ')), "'");
}

// Runs the requests of one seed against a new cluster.
class Episode {
 public:
  struct Options {
    std::string server = KEELD_PATH;
    int members = 3;
    bool as_etcd = false;  // Skips the steps that etcd 3.4 is known to answer differently.
  };

  Episode(const Options& options, uint64_t seed, Tally* tally)
      : options_(options),
        random_(seed),
        traffic_(seed),
        tally_(*tally),
        cluster_(NewCluster({.keeld = options.server,
                             .dir = dir_.path(),
                             .members = options.members,
                             .extra_flags = {"--bcrypt-cost=4"}})) {}

  // Returns false if a request timed out, so that the model no longer knows the state.
  bool Run() {
    KEEL_CHECK_OK(cluster_.StartAll());
    AwaitMembers();
    for (int i = 0; i < kStepsPerEpisode && !timed_out_ && !::testing::Test::HasFailure(); ++i) {
      if (options_.members > 1 && i % 1000 == 999) RestartOne();
      Play(traffic_.Next(model_));
    }
    if (::testing::Test::HasFailure()) std::cout << absl::StrJoin(recent_, "\n") << "\n" << cluster_.LogTails(1000);
    if (!timed_out_) CloseWatches(0);
    return !timed_out_;
  }

 private:
  struct OpenWatch {
    int token;
    etcdserverpb::WatchCreateRequest keys;
    std::unique_ptr<differential::Stream> stream;
    size_t seen = 0;
    bool running = true;
  };

  static bool IsTimeout(const Answer& answer) {
    const std::string& text = answer.status.error_message();
    return answer.status.error_code() == grpc::UNAVAILABLE || absl::StrContains(text, "timed out") ||
           absl::StrContains(text, "deadline exceeded");
  }

  void AwaitMembers() {
    wires_.clear();
    const absl::Time deadline = absl::Now() + absl::Minutes(1);
    while (static_cast<int>(wires_.size()) < options_.members) {
      KEEL_CHECK(absl::Now() < deadline) << cluster_.LogTails();
      auto wire = std::make_unique<Wire>(cluster_.endpoint(static_cast<int>(wires_.size())));
      const Answer answer = options_.as_etcd ? wire->Call("", "Range", "key:'a'") : wire->Call("", "AuthStatus");
      if (answer.status.ok()) wires_.push_back(std::move(wire));
    }
  }

  void RestartOne() {
    CloseWatches(0);
    const int member = static_cast<int>(random_.Below(wires_.size()));
    cluster_.Kill(member);
    KEEL_CHECK_OK(cluster_.Start(member));
    AwaitMembers();
    ++tally_["restarts"];
  }

  void CatchUp(Wire& wire) { timed_out_ |= options_.members > 1 && !wire.Call("", "AuthStatus").status.ok(); }
  std::string TokenText(int token) const {
    return token >= 0 ? tokens_.at(token) : token == Model::kNoToken ? "" : "garbage.1";
  }

  bool IsLeftOut(const Step& step, const std::string& outcome) {
    const std::string reason = options_.as_etcd ? KnownEtcdDifference(model_, step, outcome) : "";
    if (!reason.empty()) ++tally_["left out: " + reason];
    return !reason.empty();
  }

  void Play(const Step& step) {
    Wire& wire = *wires_[random_.Below(wires_.size())];
    recent_.push_back(absl::StrCat("token ", step.token, ": ", step.method, " ", step.request));
    if (recent_.size() > 10) recent_.pop_front();
    // Let the member catch up before a request that reads its local state.
    // All other requests must get the right answer even from a lagging member.
    const std::set<std::string> local = {"Watch", "LeaseKeepAlive", "LeaseLeases", "LeaseTimeToLive"};
    if (local.contains(step.method) || absl::StrContains(step.request, "serializable")) CatchUp(wire);
    if (timed_out_) return;
    if (step.method == "Watch") return Watch(wire, step);

    Model next = model_;
    const Model::Expected expected = next.Execute(step.token, step.method, *RequestOf(step.method, step.request));
    if (IsLeftOut(step, expected.outcome)) return;
    const auto is_revoked = [&](const OpenWatch& watch) {
      return next.ReadOutcome(watch.token, watch.keys.key(), watch.keys.range_end()) != kAllowed;
    };
    // Close all watches if one is about to lose its permission, because etcd would keep it running.
    if (options_.as_etcd && std::ranges::any_of(watches_, is_revoked)) CloseWatches(0);
    const Answer answer = wire.Call(TokenText(step.token), step.method, step.request);
    timed_out_ = IsTimeout(answer);
    if (timed_out_) return;
    ASSERT_EQ(OutcomeOf(answer), expected.outcome);
    ++tally_[expected.outcome];
    if (!answer.status.ok()) return;
    if (model_.IsValid(step.token) && !model_.IsRoot(step.token)) ++tally_["ok by a role"];
    model_ = std::move(next);
    if (step.method == "Authenticate") tokens_.push_back(TokenIn(answer));
    ExpectMessage(answer.messages.at(0), expected.response);
    // Wait until every member has applied AuthEnable, because a member ignores tokens until then.
    for (size_t i = 0; step.method == "AuthEnable" && i < wires_.size(); ++i) CatchUp(*wires_[i]);
    for (OpenWatch& watch : watches_) Follow(watch, expected);
  }

  void Watch(Wire& wire, const Step& step) {
    OpenWatch watch{step.token,
                    dynamic_cast<etcdserverpb::WatchRequest&>(*RequestOf("Watch", step.request)).create_request(),
                    nullptr};
    const std::string outcome = model_.ReadOutcome(step.token, watch.keys.key(), watch.keys.range_end());
    if (IsLeftOut(step, outcome)) return;
    CloseWatches(kOpenWatchesMax - 1);
    watch.stream = wire.Open(TokenText(step.token), "Watch", step.request);
    watch.running = outcome == kAllowed;
    ExpectNext(watch, "created:true " + (watch.running ? "" : CancelText(outcome)));
    watches_.push_back(std::move(watch));
  }

  void Follow(OpenWatch& watch, const Model::Expected& expected) {
    if (!watch.running) return;
    if (const std::string outcome = model_.ReadOutcome(watch.token, watch.keys.key(), watch.keys.range_end());
        outcome != kAllowed) {
      watch.running = false;
      ++tally_["watches revoked"];
      return ExpectNext(watch, CancelText(outcome));
    }
    std::string events;
    for (const auto& [key, text] : expected.events) {
      if (!InRange(key, watch.keys.key(), watch.keys.range_end())) continue;
      events += text;
      ++tally_["events"];
    }
    if (!events.empty()) ExpectNext(watch, events);
  }

  static void ExpectNext(OpenWatch& watch, const std::string& text) {
    ASSERT_TRUE(AwaitMessages(*watch.stream, ++watch.seen)) << text;
    ExpectMessage(watch.stream->messages()[watch.seen - 1], text);
  }

  // Closes all but the newest `kept` watches. To detect stray events, it first sends a request on each stream and
  // expects the answer to be the next message.
  void CloseWatches(size_t kept) {
    for (; watches_.size() > kept; watches_.pop_front()) {
      OpenWatch& watch = watches_.front();
      if (options_.as_etcd && !watch.running) continue;
      watch.stream->Send(RequestOf("Watch", watch.running ? "cancel_request{}" : "create_request{start_revision:-1}")
                             ->SerializeAsString());
      ExpectNext(
          watch,
          watch.running
              ? "canceled:true"
              : "created:true canceled:true cancel_reason:'etcdserver: mvcc: required revision has been compacted'");
    }
  }

  const Options options_;
  Random random_;
  AuthTraffic traffic_;
  Tally& tally_;
  TempDir dir_;
  tools::LocalCluster cluster_;
  std::vector<std::unique_ptr<Wire>> wires_;
  Model model_;
  std::vector<std::string> tokens_;
  std::deque<OpenWatch> watches_;
  std::deque<std::string> recent_;
  bool timed_out_ = false;
};

// Plays each seed on each of `servers`.
Tally RunEpisodes(const std::vector<Episode::Options>& servers) {
  const absl::Time end = absl::Now() + absl::Seconds(NumberFromEnvironment("KEEL_AUTH_SECONDS", 0));
  Tally tally;
  for (uint64_t seed = TestSeed(); !::testing::Test::HasFailure() && (tally["episodes"] == 0 || absl::Now() < end);
       ++seed) {
    std::cout << "seed " << seed << '\n' << std::flush;
    const bool whole = std::ranges::all_of(servers, [&](const Episode::Options& options) {
      SCOPED_TRACE(options.server);
      return Episode(options, seed, &tally).Run();
    });
    ++tally[whole ? "episodes" : "episodes cut short by a timeout"];
  }
  for (const auto& [what, count] : tally) std::cout << count << "\t" << what << "\n";
  for (const char* seen : {kDenied, kNoUser, kBadToken, "ok by a role", "events"}) EXPECT_GT(tally[seen], 0) << seen;
  return tally;
}

TEST(AuthModelTest, ThreeMembersAnswerAsTheModelDoes) {
  EXPECT_GT(RunEpisodes({Episode::Options()})["watches revoked"], 0);
}

TEST(AuthDifferentialTest, EtcdAndKeelAnswerAlike) {
  RunEpisodes({{.server = "etcd", .members = 1, .as_etcd = true}, {.members = 1, .as_etcd = true}});
}

}  // namespace
}  // namespace keel::test
