// `armazem keys`: what it writes to the file, prints and refuses. `armazem deadletters`, against the queue in memory.
#include "cli/server_commands.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <sstream>

#include "access/key_ring.h"
#include "adapters/common/message_codec.h"
#include "support/memory_queue.h"
#include "support/mutations.h"
#include "support/run_task.h"
#include "support/temp_dir.h"
#include "support/test_time.h"

namespace armazem {
namespace {

using std::chrono::hours;
using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;

struct Done {
  int code = 0;
  std::string out;
  std::string err;
};

class KeysCommandTest : public testing::Test {
 protected:
  KeysCommandTest() { time_.hold_still(); }

  Done run(const KeysRequest& request) { return run_on(file_, request); }
  Done run_on(const std::string& file, const KeysRequest& request) {
    std::ostringstream out;
    std::ostringstream err;
    const int code = run_keys(file, request, time_, out, err);
    return {code, out.str(), err.str()};
  }

  static KeysRequest creating(const std::string& allow, const std::string& prefix = "") {
    KeysRequest request;
    request.action = KeysAction::create;
    request.allow = allow;
    request.prefix = prefix;
    return request;
  }
  static KeysRequest listing(bool json = false) {
    KeysRequest request;
    request.json = json;
    return request;
  }
  static KeysRequest revoking(std::vector<std::string> ids) {
    KeysRequest request;
    request.action = KeysAction::revoke;
    request.ids = std::move(ids);
    return request;
  }

  // The id of a key that is made.
  std::string create(const KeysRequest& request) {
    const Done done = run(request);
    EXPECT_EQ(done.code, 0) << done.err;
    EXPECT_EQ(done.err, "");
    const auto halves = split_key_text(std::string_view(done.out).substr(0, done.out.find('\n')));
    EXPECT_TRUE(halves.has_value()) << done.out;
    return halves ? std::string(halves->id) : std::string();
  }
  // What it says when it refuses; nothing is made then.
  std::string refused(const KeysRequest& request) {
    const std::string before = content();
    const Done done = run(request);
    EXPECT_EQ(done.code, exit_usage) << done.err;
    EXPECT_EQ(done.out, "");
    EXPECT_EQ(content(), before);
    return done.err;
  }

  std::vector<ApiKey> kept() {
    Result<std::vector<ApiKey>> keys = read_key_file(file_);
    EXPECT_TRUE(keys.has_value()) << keys.error().message;
    return keys ? std::move(*keys) : std::vector<ApiKey>();
  }
  static std::vector<std::string> scopes_of(const ApiKey& key) {
    std::vector<std::string> texts;
    texts.reserve(key.scopes.size());
    for (const Scope& scope : key.scopes) texts.push_back(scope.text());
    return texts;
  }
  std::string content() const {
    std::ifstream file(file_, std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }

  test::TempDir directory_;
  const std::string file_ = directory_.sub("keys.jsonl");
  test::TestTime time_;
};

TEST_F(KeysCommandTest, AKeyIsShownOnceAndKeptAsADigest) {
  const Done done = run(creating("read"));
  ASSERT_EQ(done.code, 0) << done.err;
  const std::string text = done.out.substr(0, done.out.size() - 1);
  const auto halves = split_key_text(text);
  ASSERT_TRUE(halves) << done.out;
  const std::vector<ApiKey> keys = kept();
  ASSERT_EQ(keys.size(), 1U);
  EXPECT_EQ(keys[0].id, halves->id);
  EXPECT_EQ(keys[0].digest, digest_of(halves->secret));
  EXPECT_EQ(keys[0].created_at_ms, time_.wall_ms());
  EXPECT_FALSE(keys[0].expires_at_ms || keys[0].revoked_at_ms);
  EXPECT_THAT(content(), Not(HasSubstr(std::string(halves->secret))));
  EXPECT_THAT(run(listing()).out + run(listing(true)).out, Not(HasSubstr(std::string(halves->secret))));
}

TEST_F(KeysCommandTest, RightsAndPrefixes) {
  create(creating("read"));
  create(creating("write,read", "orders/"));
  KeysRequest several = creating("delete", "orders/");
  several.scopes = {"read", "read,write:a:b"};
  create(several);
  const std::vector<ApiKey> keys = kept();
  ASSERT_EQ(keys.size(), 3U) << "each is added to those that are there";
  EXPECT_THAT(scopes_of(keys[0]), ElementsAre("read:"));
  EXPECT_THAT(scopes_of(keys[1]), ElementsAre("read,write:orders/"));
  EXPECT_THAT(scopes_of(keys[2]), ElementsAre("delete:orders/", "read:", "read,write:a:b"));
}

TEST_F(KeysCommandTest, RightsThatAreRefused) {
  create(creating("read"));
  EXPECT_THAT(refused(creating("")), AllOf(HasSubstr("--allow"), HasSubstr("--scope")));
  EXPECT_THAT(refused(creating("", "orders/")), HasSubstr("--prefix needs --allow"));
  EXPECT_THAT(refused(creating("read,fly")), AllOf(HasSubstr("--allow"), HasSubstr("'fly'")));
  EXPECT_THAT(refused(creating("read,read")), HasSubstr("twice"));
  EXPECT_THAT(refused(creating("admin", "orders/")), HasSubstr("without a prefix"));
  EXPECT_THAT(refused(creating("read", std::string(1025, 'p'))), HasSubstr("1024"));
  KeysRequest scoped = creating("read");
  scoped.scopes = {"read:a", "fly:b"};
  EXPECT_THAT(refused(scoped), AllOf(HasSubstr("--scope"), HasSubstr("'fly'")));
}

TEST_F(KeysCommandTest, ScopesAreBounded) {
  KeysRequest request = creating("");
  request.scopes.assign(key_scopes_max, "read:x");
  create(request);
  request.scopes.emplace_back("read:y");
  EXPECT_THAT(refused(request), HasSubstr("32"));
}

TEST_F(KeysCommandTest, Expiry) {
  const std::vector<std::pair<std::string, std::uint64_t>> lives = {{"1ms", 1},
                                                                    {"10m", 600'000},
                                                                    {"24h", 86'400'000},
                                                                    {"90d", 90 * std::uint64_t{86'400'000}},
                                                                    {"36500d", 36'500 * std::uint64_t{86'400'000}},
                                                                    {"876000h", 36'500 * std::uint64_t{86'400'000}}};
  for (const auto& [text, life] : lives) {
    KeysRequest request = creating("read");
    request.expires = text;
    create(request);
    EXPECT_EQ(kept().back().expires_at_ms, time_.wall_ms() + life) << text;
  }
  for (const char* wrong :
       {"0s", "0d", "soon", "90", "-1d", "1.5d", "36501d", "d", "1 d", "876001h", "2562047788015h"}) {
    KeysRequest request = creating("read");
    request.expires = wrong;
    EXPECT_THAT(refused(request), HasSubstr("--expires")) << wrong;
  }
}

TEST_F(KeysCommandTest, ANoteIsOneLineOfText) {
  KeysRequest request = creating("read");
  for (const std::string& note :
       {std::string("for \"nightly\" jobs, ol\u00e1"), std::string(key_note_bytes_max, 'n')}) {
    request.note = note;
    create(request);
    EXPECT_EQ(kept().back().note, note);
  }
  for (const std::string& wrong :
       {std::string("two\nlines"), std::string("\x1b[31m"), std::string("tab\t"), std::string("nul\0", 4),
        std::string("del\x7f"), std::string("no utf-8 \xff"), std::string(key_note_bytes_max + 1, 'n')}) {
    request.note = wrong;
    EXPECT_THAT(refused(request), HasSubstr("--note"));
  }
}

TEST_F(KeysCommandTest, ListForPeople) {
  EXPECT_EQ(run(creating("read", "a b\n")).code, 0);
  KeysRequest short_lived = creating("write");
  short_lived.expires = "1h";
  short_lived.note = "for a while";
  const std::string expiring = create(short_lived);
  const std::string revoked = create(creating("admin"));
  EXPECT_EQ(run(revoking({revoked})).code, 0);
  time_.pass(hours(1));
  const Done done = run(listing());
  EXPECT_EQ(done.code, 0);
  std::istringstream in(done.out);
  std::vector<std::string> lines;
  for (std::string line; std::getline(in, line);) lines.push_back(line);
  ASSERT_EQ(lines.size(), 3U) << done.out;
  EXPECT_THAT(lines[0], AllOf(HasSubstr("  active   never expires  "), HasSubstr(R"("read:a b\n")")))
      << "quoted, so on one line";
  EXPECT_THAT(lines[1],
              AllOf(StartsWith(expiring + "  expired  expires 2023-11-14T23:13:20"), testing::EndsWith("for a while")));
  EXPECT_THAT(lines[2], StartsWith(revoked + "  revoked  never expires"));
}

TEST_F(KeysCommandTest, ListForMachines) {
  KeysRequest request = creating("read", "q\"");
  request.scopes = {"write:b"};
  request.expires = "1h";
  request.note = "n\\";
  const std::string first = create(request);
  const std::string second = create(creating("admin"));
  EXPECT_EQ(run(revoking({second})).code, 0);
  const Done done = run(listing(true));
  EXPECT_EQ(done.err, "");
  EXPECT_EQ(done.out,
            "{\"id\":\"" + first +
                R"(","state":"active","scopes":["read:q\"","write:b"],"created_at":"2023-11-14T22:13:20.000Z",)"
                R"("expires_at":"2023-11-14T23:13:20.000Z","note":"n\\"})"
                "\n"
                "{\"id\":\"" +
                second +
                R"(","state":"revoked","scopes":["admin:"],"created_at":"2023-11-14T22:13:20.000Z",)"
                R"("revoked_at":"2023-11-14T22:13:20.000Z"})"
                "\n");
}

TEST_F(KeysCommandTest, AListOfNothing) {
  std::ofstream(file_).close();
  const Done people = run(listing());
  EXPECT_EQ(people.code, 0);
  EXPECT_EQ(people.out, "");
  EXPECT_EQ(people.err, "no keys\n");
  EXPECT_EQ(run(listing(true)).err, "");
}

TEST_F(KeysCommandTest, RevokingIsForEverAndKeepsTheLine) {
  const std::string first = create(creating("read"));
  const std::string second = create(creating("write"));
  const std::uint64_t then = time_.wall_ms();
  const Done done = run(revoking({first, second}));
  EXPECT_EQ(done.code, 0);
  EXPECT_EQ(done.out, "");
  EXPECT_THAT(done.err, AllOf(HasSubstr("revoked " + first), HasSubstr("revoked " + second)));
  time_.pass(hours(1));
  EXPECT_EQ(run(revoking({first})).code, 0);
  const std::vector<ApiKey> keys = kept();
  ASSERT_EQ(keys.size(), 2U);
  EXPECT_EQ(keys[0].revoked_at_ms, then) << "the first time counts";
  EXPECT_EQ(keys[1].revoked_at_ms, then);
}

TEST_F(KeysCommandTest, AnUnknownIdRevokesNothing) {
  const std::string id = create(creating("read"));
  EXPECT_THAT(refused(revoking({id, "0123456789abcdef"})),
              AllOf(HasSubstr("0123456789abcdef"), HasSubstr("nothing was revoked")));
  const std::string whole = id + "." + std::string(key_secret_chars, 'a');
  EXPECT_THAT(refused(revoking({whole})),
              AllOf(HasSubstr("before the dot"), Not(HasSubstr(std::string(key_secret_chars, 'a')))))
      << "a whole key, given by mistake, is not repeated";
}

TEST_F(KeysCommandTest, AFileThatIsMissing) {
  for (const KeysRequest& request : {listing(), revoking({"0123456789abcdef"})}) {
    const Done done = run(request);
    EXPECT_EQ(done.code, exit_failure);
    EXPECT_THAT(done.err, AllOf(StartsWith("armazem: "), HasSubstr(file_), HasSubstr("No such file")));
    EXPECT_FALSE(std::filesystem::exists(file_)) << "only create makes one";
  }
  const Done nowhere = run_on(directory_.sub("no/keys"), creating("read"));
  EXPECT_EQ(nowhere.code, exit_failure);
  EXPECT_EQ(nowhere.out, "") << "a key that could not be kept is not shown";
  EXPECT_THAT(nowhere.err, HasSubstr("No such file"));
  const Done unnamed = run_on("", listing());
  EXPECT_EQ(unnamed.code, exit_usage);
  EXPECT_THAT(unnamed.err, AllOf(HasSubstr("--keys FILE"), HasSubstr("ARMAZEM_KEYS")));
}

TEST_F(KeysCommandTest, AFileThatOthersMayWrite) {
  const std::string id = create(creating("read"));
  const std::string before = content();
  ASSERT_EQ(::chmod(file_.c_str(), 0620), 0);
  for (const KeysRequest& request : {creating("admin"), listing(), revoking({id})}) {
    const Done done = run(request);
    EXPECT_EQ(done.code, exit_failure);
    EXPECT_EQ(done.out, "");
    EXPECT_THAT(done.err, HasSubstr("chmod 600"));
  }
  EXPECT_EQ(content(), before);
}

TEST_F(KeysCommandTest, ABrokenFileIsLeftAsItIs) {
  create(creating("read"));
  std::ofstream(file_, std::ios::app) << "{broken\n";
  const std::string before = content();
  for (const KeysRequest& request : {creating("admin"), listing(), revoking({"0123456789abcdef"})}) {
    const Done done = run(request);
    EXPECT_EQ(done.code, exit_failure);
    EXPECT_EQ(done.out, "");
    EXPECT_THAT(done.err, HasSubstr("line 2"));
  }
  EXPECT_EQ(content(), before);
}

using test::put;

class DeadLettersCommandTest : public testing::Test {
 protected:
  void given(const Mutation& mutation) {
    ASSERT_TRUE(
        executor_.run(consumer_->set_aside(mutation, DeadReason::rejected, "a reason", test::soon())).has_value());
  }
  int run(DeadLettersRequest request) {
    out_.str("");
    err_.str("");
    const auto box = queue_.dead_letters();
    return run_dead_letters(*box, request, out_, err_);
  }
  // What the commands left, in order.
  std::string left() {
    const std::vector<DeadLetter> letters = queue_.dead_letters()->list(100).value();
    std::string values;
    for (const DeadLetter& letter : letters) values += letter.mutations.at(0).value.bytes + " ";
    return values;
  }
  // The values that are in the queue, oldest version first.
  std::string queued() {
    std::vector<Mutation> all;
    while (queue_.depth() > 0) {
      for (Delivery& delivery : executor_.run(consumer_->take(100, 1 << 20, test::soon()))) {
        std::ranges::move(delivery.mutations, std::back_inserter(all));
        consumer_->acknowledge({&delivery.id, 1});
      }
    }
    std::ranges::sort(all, {}, &Mutation::version);
    std::string values;
    for (const Mutation& mutation : all) values += mutation.value.bytes + " ";
    return values;
  }

  SystemTime time_;
  MemoryQueue queue_{{}, time_};
  std::unique_ptr<QueueConsumer> consumer_ = queue_.connect_consumer();
  test::TestExecutor executor_;
  std::ostringstream out_;
  std::ostringstream err_;
};

TEST_F(DeadLettersCommandTest, AReplayOfAllKeepsTheOrderOfTheWrites) {
  given(put("k", "second", 2));
  given(put("k", "first", 1));
  given(put("k", "third", 3));
  EXPECT_EQ(run({.action = DeadLetterAction::replay, .all = true}), 0) << err_.str();
  EXPECT_EQ(queued(), "first second third ");
  EXPECT_EQ(left(), "");
}

TEST_F(DeadLettersCommandTest, AllFailsIfLettersAreLeft) {
  for (std::uint64_t i = 1; i <= 10'001; ++i) given(put("k", std::to_string(i), i));
  EXPECT_EQ(run({.action = DeadLetterAction::drop, .all = true}), 1);
  EXPECT_NE(err_.str().find("there are more"), std::string::npos) << err_.str();
  EXPECT_EQ(left(), "10001 ");
  EXPECT_EQ(run({.action = DeadLetterAction::drop, .all = true}), 0);
}

// Only a write that is older than the retention needs a new version. Under its own, the store sees whether it was
// applied meanwhile, and newer writes of the key stay.
TEST_F(DeadLettersCommandTest, AReplayKeepsTheVersionOfAWriteThatIsNotTooOld) {
  const Version version = Version::make(Tick::from_ms(time_.wall_ms() - 60'000), OpId(7));
  Mutation letter = put("k", "old", 1);
  letter.version = version;
  given(letter);
  EXPECT_EQ(run({.action = DeadLetterAction::replay, .all = true}), 0) << err_.str();
  const auto deliveries = executor_.run(consumer_->take(100, 1 << 20, test::soon()));
  ASSERT_EQ(deliveries.size(), 1U);
  EXPECT_EQ(deliveries[0].mutations[0].version, version);
  consumer_->acknowledge({&deliveries[0].id, 1});
}

TEST_F(DeadLettersCommandTest, TheRetentionSaysWhatIsTooOld) {
  const Version version = Version::make(Tick::from_ms(time_.wall_ms() - 2 * 86'400'000), OpId(7));
  for (const std::chrono::hours retention : {std::chrono::hours(24 * 14), std::chrono::hours(24)}) {
    Mutation letter = put("k", "old", 1);
    letter.version = version;
    given(letter);
    EXPECT_EQ(run({.action = DeadLetterAction::replay, .all = true, .retention = retention}), 0) << err_.str();
    const auto deliveries = executor_.run(consumer_->take(100, 1 << 20, test::soon()));
    ASSERT_EQ(deliveries.size(), 1U);
    EXPECT_EQ(deliveries[0].mutations[0].version == version, retention > std::chrono::hours(24));
    consumer_->acknowledge({&deliveries[0].id, 1});
  }
}

TEST_F(DeadLettersCommandTest, LettersAreNamedByTheVersionOfTheirWrite) {
  for (std::uint64_t i = 1; i <= 4; ++i) given(put("k", std::to_string(i), i));
  EXPECT_EQ(run({}), 0);
  EXPECT_TRUE(out_.str().starts_with(test::version(1, 1).text() + "  ")) << out_.str();
  EXPECT_EQ(run({.action = DeadLetterAction::drop, .ids = {test::version(1, 1).text()}}), 0);
  EXPECT_EQ(run({.action = DeadLetterAction::drop, .ids = {test::version(3, 3).text()}}), 0)
      << "the others keep their names";
  EXPECT_EQ(left(), "2 4 ");
  EXPECT_EQ(run({.action = DeadLetterAction::show, .ids = {test::version(4, 4).text()}}), 0);
  EXPECT_NE(out_.str().find("a reason"), std::string::npos);
  EXPECT_EQ(run({.action = DeadLetterAction::replay, .ids = {test::version(4, 4).text(), test::version(2, 2).text()}}),
            0);
  EXPECT_EQ(queued(), "2 4 ");
}

TEST_F(DeadLettersCommandTest, WhatIsNotThereIsSaidAndTheRestIsDone) {
  given(put("k", "1", 1));
  EXPECT_EQ(run({.action = DeadLetterAction::drop, .ids = {"2", test::version(1, 1).text()}}), 1);
  EXPECT_NE(err_.str().find("there is no dead letter 2"), std::string::npos) << err_.str();
  EXPECT_EQ(left(), "");
  EXPECT_EQ(run({.action = DeadLetterAction::drop}), 2);
  EXPECT_EQ(run({}), 0);
  EXPECT_EQ(out_.str(), "no dead letters\n");
}

TEST_F(DeadLettersCommandTest, AMessageThatDoesNotParse) {
  const Mutation good = put("k", "good", 1);
  queue_.inject(0, "no message");
  queue_.inject(0, encode_message({&good, 1}));
  EXPECT_EQ(queued(), "good ");
  const std::string id = queue_.dead_letters()->list(1).value().at(0).id();
  EXPECT_TRUE(id.starts_with("message-")) << id;
  EXPECT_EQ(run({.action = DeadLetterAction::replay, .ids = {id}}), 1);
  EXPECT_NE(err_.str().find("cannot be replayed"), std::string::npos) << err_.str();
  EXPECT_EQ(run({.action = DeadLetterAction::drop, .ids = {id}}), 0);
  EXPECT_TRUE(queue_.dead_letters()->list(1)->empty());
}

}  // namespace
}  // namespace armazem
