// Where a setting comes from: flag, then environment, then file, then default.
#include "app/settings.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <fstream>
#include <iterator>
#include <set>
#include <sstream>

#include "app/command_line.h"
#include "app/machine_sizes.h"
#include "support/source_tree.h"
#include "support/temp_dir.h"

namespace armazem {
namespace {

using std::chrono::milliseconds;
using testing::HasSubstr;

// The table
// ------------------------------------------------------------------------------------------------------------

TEST(Settings, EveryDefaultIsAcceptedByItsOwnParser) {
  for (const Setting& setting : all_settings()) {
    Settings settings;
    const auto done = apply_setting(setting, setting.default_value, settings);
    EXPECT_TRUE(done.has_value()) << setting.name;
  }
}

TEST(Settings, NamesAreUniqueAndMeaningsAreWritten) {
  std::set<std::string_view> names;
  for (const Setting& setting : all_settings()) {
    EXPECT_TRUE(names.insert(setting.name).second) << setting.name;
    EXPECT_FALSE(setting.meaning.empty()) << setting.name;
    EXPECT_FALSE(setting.kind.empty()) << setting.name;
  }
}

TEST(Settings, NothingRefusesSilentlyAndEveryErrorNamesItsSetting) {
  for (const Setting& setting : all_settings()) {
    Settings settings;
    const auto done = apply_setting(setting, "", settings);
    ASSERT_FALSE(done.has_value()) << setting.name << " accepts nothing at all";
    EXPECT_THAT(done.error().message, testing::StartsWith("--" + std::string(setting.name) + ": "));
  }
}

TEST(Settings, TheBlockCacheGrowsWithTheMemory) {
  Settings settings;
  complete_settings(settings);
  const auto memory = static_cast<std::size_t>(::sysconf(_SC_PHYS_PAGES) * ::sysconf(_SC_PAGESIZE));
  EXPECT_GE(settings.rocksdb.block_cache_bytes, std::size_t{256} << 20);
  EXPECT_EQ(automatic_write_buffer(std::size_t{256} << 20), std::size_t{64} << 20);
  EXPECT_LE(settings.rocksdb.block_cache_bytes, std::max(memory / 8, std::size_t{256} << 20));
}

TEST(Settings, EnvironmentNames) {
  EXPECT_EQ(environment_name("port"), "ARMAZEM_PORT");
  EXPECT_EQ(environment_name("block-cache"), "ARMAZEM_BLOCK_CACHE");
}

// Sources
// --------------------------------------------------------------------------------------------------------------

class CommandLineTest : public testing::Test {
 protected:
  using Texts = std::vector<std::string>;

  std::variant<Invocation, ExitRequest> parse(Texts arguments, Texts environment = {}) {
    arguments.insert(arguments.begin(), "armazem");
    std::vector<char*> argv = pointers(arguments);
    std::vector<char*> envp = pointers(environment);
    return parse_command_line(static_cast<int>(arguments.size()), argv.data(), envp.data());
  }
  Settings serve(Texts flags, Texts environment = {}) {
    flags.insert(flags.begin(), "serve");
    auto parsed = parse(std::move(flags), std::move(environment));
    if (const auto* exit = std::get_if<ExitRequest>(&parsed)) {
      ADD_FAILURE() << exit->err;
      return {};
    }
    return std::get<Invocation>(std::move(parsed)).settings;
  }
  // What it says when it refuses.
  std::string refused(Texts flags, Texts environment = {}) {
    flags.insert(flags.begin(), "serve");
    const auto parsed = parse(std::move(flags), std::move(environment));
    const auto* exit = std::get_if<ExitRequest>(&parsed);
    if (exit == nullptr) return "(accepted)";
    EXPECT_EQ(exit->code, exit_usage);
    EXPECT_EQ(exit->out, "");
    return exit->err;
  }
  static Texts words(const std::string& text) {
    std::istringstream in(text);
    return {std::istream_iterator<std::string>(in), std::istream_iterator<std::string>()};
  }
  std::string file_with(std::string_view text) {
    const std::string path = dir_.sub("armazem.toml");
    std::ofstream(path) << text;
    return path;
  }

 private:
  static std::vector<char*> pointers(Texts& texts) {
    std::vector<char*> all;
    for (std::string& text : texts) all.push_back(text.data());
    all.push_back(nullptr);
    return all;
  }
  test::TempDir dir_;
};

TEST_F(CommandLineTest, DefaultsServeOnLoopbackWithRocksdb) {
  const Settings settings = serve({});
  EXPECT_EQ(settings.server.address, "127.0.0.1");
  EXPECT_EQ(settings.server.port, 8000);
  EXPECT_EQ(settings.store, StoreKind::rocksdb);
  EXPECT_EQ(settings.rocksdb.path, "./data");
  EXPECT_GE(settings.server.threads, 1U) << "auto becomes the usable cores";
  EXPECT_EQ(settings.purger.retention, std::chrono::hours(24));
  EXPECT_EQ(settings.log_level, log::Level::info);
}

TEST_F(CommandLineTest, EveryFlagReachesItsPlace) {
  const Settings settings = serve(words(
      "--listen ::1 --port=0 --store memory --data /d --threads 3 --value-max 2MiB --block-cache 9MiB --write-buffer 8MiB "
      "--store-reserve 7MiB --max-connections 6 --memory-budget 50MiB --header-timeout 4s --body-timeout 3s "
      "--idle-timeout 2s --send-timeout 1s --store-timeout 900ms --retention 2h --purge-interval 3m --grace 0ms "
      "--log-level off --log-format json"));
  EXPECT_EQ(settings.server.address, "::1");
  EXPECT_EQ(settings.server.port, 0);
  EXPECT_EQ(settings.store, StoreKind::memory);
  EXPECT_EQ(settings.rocksdb.path, "/d");
  EXPECT_EQ(settings.server.threads, 3U);
  EXPECT_EQ(settings.value_bytes_max, 2U << 20);
  EXPECT_EQ(settings.rocksdb.block_cache_bytes, 9U << 20);
  EXPECT_EQ(settings.rocksdb.write_buffer_bytes, 8U << 20);
  EXPECT_EQ(settings.rocksdb.reserve_bytes, 7U << 20);
  EXPECT_EQ(settings.server.connections_max, 6U);
  EXPECT_EQ(settings.memory.bytes, 50U << 20);
  EXPECT_EQ(settings.server.header_timeout, milliseconds(4000));
  EXPECT_EQ(settings.server.body_timeout, milliseconds(3000));
  EXPECT_EQ(settings.server.idle_timeout, milliseconds(2000));
  EXPECT_EQ(settings.server.write_timeout, milliseconds(1000));
  EXPECT_EQ(settings.store_timeout, milliseconds(900));
  EXPECT_EQ(settings.purger.retention, std::chrono::hours(2));
  EXPECT_EQ(settings.purger.interval, std::chrono::minutes(3));
  EXPECT_EQ(settings.grace, milliseconds(0));
  EXPECT_EQ(settings.log_level, log::Level::off);
  EXPECT_EQ(settings.log_format, log::Format::json);
}

TEST_F(CommandLineTest, AutoAsksForTheDefault) {
  for (const Setting& setting : all_settings()) {
    if (!asks_for_default(setting, "auto")) continue;
    EXPECT_EQ(refused({}, {environment_name(setting.name) + "=auto"}), "(accepted)") << setting.name;
  }
  const Settings settings = serve(words("--block-cache auto --grace auto --data auto"), {"ARMAZEM_GRACE=1s"});
  EXPECT_EQ(settings.rocksdb.block_cache_bytes, automatic_block_cache());
  EXPECT_EQ(settings.grace, std::chrono::seconds(10));
  EXPECT_EQ(settings.rocksdb.path, "auto");
  EXPECT_EQ(std::get<Invocation>(parse(words("worker --port auto --store postgres://h/d --queue amqp://h")))
                .settings.server.port,
            8100);
}

TEST_F(CommandLineTest, ASettingLeavesTheOtherNumbersAlone) {
  const Settings usual = serve({});
  const Settings given =
      serve(words("--store-timeout 10s --script-time 60s --threads " + std::to_string(usable_cores())));
  EXPECT_EQ(given.redis_store_timeout, std::chrono::seconds(60));
  EXPECT_EQ(given.script_time.without_command, std::chrono::seconds(2));
  EXPECT_EQ(given.leaves_core_to_local_clients, usual.leaves_core_to_local_clients);
  EXPECT_EQ(serve(words("--redis-store-timeout 1s")).store_timeout, usual.store_timeout);
  EXPECT_EQ(usual.archive.keep, std::chrono::days(7));
}

TEST_F(CommandLineTest, AnUnknownSettingPointsToTheChangelog) {
  EXPECT_THAT(refused({"--inflight-bytes", "1MiB"}), HasSubstr("CHANGELOG.md"));
  EXPECT_THAT(refused({}, {"ARMAZEM_REDIS_QUICK_INFO=true"}), HasSubstr("CHANGELOG.md"));
  EXPECT_THAT(refused({"--config", file_with("answer-bytes = '1MiB'\n")}), HasSubstr("CHANGELOG.md"));
}

TEST_F(CommandLineTest, TheHelpHasGroupsAndLeavesRareSettingsToHelpAll) {
  const std::string brief = std::get<ExitRequest>(parse({"serve", "--help"})).out;
  EXPECT_THAT(brief, testing::ContainsRegex("Addresses:\n +--listen"));
  EXPECT_THAT(brief, HasSubstr("--help-all"));
  EXPECT_THAT(brief, testing::Not(HasSubstr("ARMAZEM_PAGE_SIZE")));
  const std::string all = std::get<ExitRequest>(parse({"serve", "--help-all"})).out;
  for (const Setting& setting : all_settings()) {
    EXPECT_EQ(all.contains(environment_name(setting.name) + "]"), (setting.commands & bit_of(Command::serve)) != 0)
        << setting.name;
  }
}

TEST_F(CommandLineTest, FlagBeforeEnvironmentBeforeFileBeforeDefault) {
  const std::string file = file_with("port = \"3\"\ndata = \"from file\"\ngrace = '3s'\n");
  const Settings settings =
      serve({"--config", file, "--port", "1"}, {"ARMAZEM_PORT=2", "ARMAZEM_DATA=from environment"});
  EXPECT_EQ(settings.server.port, 1);
  EXPECT_EQ(settings.rocksdb.path, "from environment");
  EXPECT_EQ(settings.grace, milliseconds(3000));
  EXPECT_EQ(settings.server.address, "127.0.0.1");
}

TEST_F(CommandLineTest, EachSourceAlone) {
  const std::string file = file_with("# a comment\nport = 3\nlog-level = \"warn\"\n");
  EXPECT_EQ(serve({"--port", "1"}).server.port, 1);
  EXPECT_EQ(serve({}, {"HOME=/root", "ARMAZEM_PORT=2"}).server.port, 2);
  EXPECT_EQ(serve({"--config", file}).server.port, 3);
  EXPECT_EQ(serve({"--config", file}).log_level, log::Level::warn);
}

TEST_F(CommandLineTest, TheFileCanBeNamedByTheEnvironment) {
  const std::string file = file_with("port = \"3\"\n");
  EXPECT_EQ(serve({}, {"ARMAZEM_CONFIG=" + file}).server.port, 3);
  EXPECT_EQ(serve({"--config", file}, {"ARMAZEM_CONFIG=/nowhere/at/all"}).server.port, 3) << "the flag wins";
}

TEST_F(CommandLineTest, UnknownNamesAreRefusedInEverySource) {
  EXPECT_THAT(refused({"--prot", "1"}), HasSubstr("--prot"));
  EXPECT_THAT(refused({}, {"ARMAZEM_PROT=1"}), HasSubstr("ARMAZEM_PROT"));
  EXPECT_THAT(refused({}, {"ARMAZEM_=1"}), HasSubstr("ARMAZEM_"));
  EXPECT_THAT(refused({"--config", file_with("prot = \"1\"\n")}), HasSubstr("'prot'"));
  EXPECT_THAT(refused({"--config", file_with("[server]\nport = \"1\"\n")}), HasSubstr("server.port"));
  EXPECT_THAT(refused({"--config", file_with("config = \"x\"\n")}), HasSubstr("'config'"));
}

TEST_F(CommandLineTest, MalformedValuesAreNamedFromEverySource) {
  EXPECT_THAT(refused({"--port", "many"}), HasSubstr("--port: 'many'"));
  EXPECT_THAT(refused({"--port", "65536"}), HasSubstr("--port: '65536'"));
  EXPECT_THAT(refused({}, {"ARMAZEM_GRACE=soon"}), HasSubstr("--grace: 'soon'"));
  EXPECT_THAT(refused({}, {"ARMAZEM_GRACE="}), HasSubstr("--grace"));
  EXPECT_THAT(refused({"--config", file_with("value-max = \"65MiB\"\n")}), HasSubstr("--value-max: '65MiB'"));
  EXPECT_THAT(refused({"--log-level", "loud"}), HasSubstr("trace, debug, info, warn, error, off"));
  EXPECT_THAT(refused({"--header-timeout", "9ms"}), HasSubstr("too short"));
}

TEST_F(CommandLineTest, FilesThatCannotBeUsedAreNamed) {
  EXPECT_THAT(refused({"--config", "/nowhere/at/all"}), HasSubstr("/nowhere/at/all"));
  EXPECT_THAT(refused({"--config", file_with("port = [1, 2]\n")}), HasSubstr("'port'"));
  EXPECT_THAT(refused({"--config", file_with("port = 1\nport = 2\n")}), HasSubstr("line 2 is not TOML"));
}

// A flag given twice would leave open which one counts.
TEST_F(CommandLineTest, AFlagGivenTwiceIsRefused) { EXPECT_NE(refused({"--port", "1", "--port", "2"}), "(accepted)"); }

// Who may come
// ---------------------------------------------------------------------------------------------------------

// What it says when it refuses; empty: fine.
std::string access_refused(const std::string& listen, const std::string& keys_file, bool without_keys) {
  Settings settings;
  settings.server.address = listen;
  settings.keys_file = keys_file;
  settings.without_keys = without_keys;
  const Result<void> checked = check_access_settings(settings);
  if (checked) return "";
  EXPECT_EQ(checked.error().code, ErrorCode::invalid_argument);
  return checked.error().message;
}

TEST(AccessSettings, LoopbackNeedsNoKeys) {
  for (const char* loopback : {"127.0.0.1", "127.0.0.2", "127.255.255.254", "::1"}) {
    EXPECT_EQ(access_refused(loopback, "", false), "") << loopback;
    EXPECT_EQ(access_refused(loopback, "keys.jsonl", false), "") << loopback;
    EXPECT_EQ(access_refused(loopback, "", true), "") << loopback;
  }
}

TEST(AccessSettings, BeyondLoopbackOneOfTheTwoMustBeSaid) {
  for (const char* open :
       {"0.0.0.0", "::", "10.0.0.1", "192.168.127.1", "128.0.0.1", "::ffff:10.0.0.1", "fe80::1", "::11"}) {
    EXPECT_THAT(access_refused(open, "", false), testing::AllOf(HasSubstr("--listen " + std::string(open)),
                                                                HasSubstr("--keys FILE"), HasSubstr("--without-keys")));
    EXPECT_EQ(access_refused(open, "keys.jsonl", false), "") << open;
    EXPECT_EQ(access_refused(open, "", true), "") << open;
  }
}

TEST(AccessSettings, KeysAndNoKeysContradictEachOther) {
  for (const char* listen : {"127.0.0.1", "0.0.0.0"}) {
    EXPECT_THAT(access_refused(listen, "keys.jsonl", true), HasSubstr("contradict")) << listen;
  }
}

TEST(AccessSettings, AnAdministrationBeyondLoopbackNeedsThemToo) {
  Settings settings;
  settings.admin_address = "0.0.0.0";
  EXPECT_THAT(check_access_settings(settings).error().message, HasSubstr("--admin-listen 0.0.0.0"));
  settings.admin_address = "127.0.0.1";
  EXPECT_TRUE(check_access_settings(settings).has_value());
  settings.admin_address = "::";
  settings.keys_file = "keys.jsonl";
  EXPECT_TRUE(check_access_settings(settings).has_value());
}

// It is asked, whatever the settings come from.
TEST_F(CommandLineTest, AccessIsCheckedWithAllSourcesTogether) {
  EXPECT_THAT(refused({"--listen", "0.0.0.0"}), HasSubstr("--without-keys"));
  EXPECT_THAT(refused({"--without-keys"}, {"ARMAZEM_KEYS=keys.jsonl"}), HasSubstr("contradict"));
  EXPECT_EQ(serve({"--listen", "0.0.0.0"}, {"ARMAZEM_KEYS=keys.jsonl"}).keys_file, "keys.jsonl");
}

TEST_F(CommandLineTest, Commands) {
  const auto exit_of = [&](Texts arguments) { return std::get<ExitRequest>(parse(std::move(arguments))); };
  EXPECT_EQ(exit_of({}).code, exit_usage);
  EXPECT_EQ(exit_of({"dance"}).code, exit_usage);
  EXPECT_EQ(exit_of({"serve", "extra"}).code, exit_usage);
  EXPECT_EQ(exit_of({"--help"}).code, 0);
  EXPECT_THAT(exit_of({"serve", "--help"}).out, HasSubstr("--max-connections"));
  EXPECT_THAT(exit_of({"--version"}).out, testing::StartsWith("armazem "));
  const auto listed = std::get<Invocation>(parse({"settings", "--markdown"}, {"ARMAZEM_PROT=1"}));
  EXPECT_EQ(listed.command, Command::print_settings);
  EXPECT_TRUE(listed.markdown);
  const auto summed = std::get<Invocation>(parse({"settings", "--memory"}, {"ARMAZEM_BLOCK_CACHE=1GiB"}));
  EXPECT_EQ(summed.command, Command::print_settings);
  EXPECT_EQ(summed.settings.rocksdb.block_cache_bytes, std::size_t{1} << 30) << "of the settings that are in force";
}

TEST_F(CommandLineTest, ErrorsSuggestWhatWasMeant) {
  const auto suggested = [&](const std::string& line) {
    const std::string error = std::get<ExitRequest>(parse(words(line))).err;
    const auto at = error.find("mean '");
    return at == std::string::npos ? "" : error.substr(at + 6, error.find("'?") - at - 6);
  };
  EXPECT_EQ(suggested("gte hello"), "get");
  EXPECT_EQ(suggested("ls"), "list");
  EXPECT_EQ(suggested("help"), "--help");
  EXPECT_EQ(suggested("keys creat"), "create");
  EXPECT_EQ(suggested("put key value --content-tpye=text/plain"), "--content-type");
  EXPECT_EQ(suggested("keys rm"), "") << "a command of another tool that fits no command here";
  EXPECT_EQ(suggested("get one two"), "");
}

// docs/reference/configuration.md contains the table that `armazem settings --markdown` prints.
TEST(ConfigurationDoc, HoldsExactlyTheTableOfTheProgram) {
  std::ifstream file(test::source_path("docs/reference/configuration.md"));
  ASSERT_TRUE(file.is_open());
  std::stringstream text;
  text << file.rdbuf();
  const std::string table = settings_as_markdown();
  const std::string page = text.str();
  const auto at = page.find(table);
  ASSERT_NE(at, std::string::npos) << "put the output of `armazem settings --markdown` there";
  const std::string behind = page.substr(at + table.size());
  EXPECT_FALSE(behind.starts_with("|")) << "rows that the program does not know";
  EXPECT_EQ(behind.find("ARMAZEM_PORT` |"), std::string::npos) << "a second, older table";
}

}  // namespace
}  // namespace armazem
