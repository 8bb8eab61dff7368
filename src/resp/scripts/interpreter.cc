#include "resp/scripts/interpreter.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>

#include "core/assert.h"
#include "resp/scripts/lua_state.h"
#include "resp/scripts/shebang.h"
#include "resp/scripts/step_meter.h"
#include "server/limit_refusals.h"

namespace armazem::resp {
namespace {

// An interpreter is kept if its compiled scripts fit into this. All of BullMQ's take 400 KiB.
constexpr std::size_t kept_bytes_max = std::size_t{2} << 20;
// Lua collects garbage when its memory has doubled, so ordinary scripts stay below this.
constexpr std::size_t uncollected_bytes_max = 3 * kept_bytes_max;
// A larger string or table would slow down later scripts until it is collected (usage.cc).
constexpr std::size_t uncollected_operand_bytes_max = std::size_t{256} << 10;
constexpr std::size_t interpreters_max = 16;  // of one thread

// In small pieces, because the compiler's time for some expressions grows with the square of their length.
const char* read_source(lua_State* lua, void* of_rest, std::size_t* size) {
  constexpr std::size_t piece_bytes = 256;
  look_at_limits(lua);
  auto& rest = *static_cast<std::string_view*>(of_rest);
  const std::string_view piece = rest.substr(0, piece_bytes);
  rest.remove_prefix(piece.size());
  *size = piece.size();
  return piece.data();
}

int note_error_line(lua_State* lua) {
  lua_Debug frame{};
  for (int level = 1; level <= 3 && lua_getstack(lua, level, &frame) != 0; ++level) {
    if (lua_getinfo(lua, "l", &frame) == 0 || frame.currentline < 0) continue;
    usage_of(lua).error_line = frame.currentline;
    break;
  }
  return 1;
}

// Of the value at the top of the stack, which is no text.
std::string_view name_of_other_error(lua_State* lua) {
  if (!lua_isboolean(lua, -1)) return luaL_typename(lua, -1);
  return lua_toboolean(lua, -1) != 0 ? "true" : "false";
}

// Returns the error that Redis does not have, if this message of a script's end comes from one. Lua and the script may
// have added words.
std::optional<std::string> unexpected_error_in(std::string_view message, const ScriptUsage& usage) {
  const auto has = [message](std::string_view words) { return message.contains(words); };
  const std::string_view error = usage.unexpected_error;
  if (!error.empty() && has(error.substr(error.find(' ') + 1))) return usage.unexpected_error;
  if (usage.missing_function.empty() || !has("attempt to call") || !has("a nil value")) return std::nullopt;
  return "ERR attempt to call a nil value: Armazem has no " + std::string(usage.missing_function);
}

class Interpreter {
 public:
  Interpreter() {
    begin(nullptr, nullptr);
    lua_ = lua_newstate(allocate_for_lua, &usage_);
    ARMAZEM_ASSERT(lua_ != nullptr && has_known_string_table(lua_));
    protect([this](lua_State* lua) {
      push_globals(lua);
      globals_ = luaL_ref(lua, LUA_REGISTRYINDEX);
      writable_globals_ = luaL_ref(lua, LUA_REGISTRYINDEX);
      lua_pushcfunction(lua, note_error_line);
      error_handler_ = luaL_ref(lua, LUA_REGISTRYINDEX);
    });
    ARMAZEM_ASSERT(!usage_.is_stopped);  // The system has no memory.
  }
  Interpreter(const Interpreter&) = delete;
  Interpreter& operator=(const Interpreter&) = delete;
  ~Interpreter() { lua_close(lua_); }

  // Whether it can run another script.
  [[nodiscard]] bool tidy_up() {
    if (usage_.is_stopped) return false;
    const bool has_large_operand = usage_.operand_bytes > uncollected_operand_bytes_max;
    if (usage_.memory_bytes <= uncollected_bytes_max && !has_large_operand) return true;
    protect([this](lua_State* lua) {
      set_list(lua, "KEYS", {});
      set_list(lua, "ARGV", {});
      lua_gc(lua, LUA_GCCOLLECT, 0);
    });
    usage_.operand_bytes = longest_source_bytes_;  // Only compiled scripts are left, with their constants.
    return !usage_.is_stopped && usage_.memory_bytes <= kept_bytes_max;
  }

  std::optional<std::string> compile(const Script& script) {
    std::optional<std::string> error;
    CostMeter meter;
    meter.begin_attempt({});
    begin(nullptr, &meter);
    protect([&](lua_State* lua) { error = push_function(lua, script); });
    usage_.meter = nullptr;
    if (!usage_.is_stopped) return error;
    return note_refusal("ERR the script exceeded its limit of 10 ms of processor time to compile it");
  }

  void run(Call& call) {
    call.meter.begin_script();
    begin(&call, &call.meter);
    usage_.database = call.database;
    protect([&](lua_State* lua) { call_function(lua, call); });
    usage_.meter = nullptr;
    call.meter.end_script();
  }

 private:
  void begin(Call* call, CostMeter* meter) {
    const ScriptUsage before = std::exchange(usage_, ScriptUsage());
    usage_.call = call;
    usage_.meter = meter;
    usage_.memory_bytes = usage_.memory_bytes_before = before.memory_bytes;
    // Lua uses a string again, without an allocation, until it is collected.
    usage_.operand_bytes = before.operand_bytes;
  }

  // Every function of Lua that allocates may raise an error.
  template <class Work>
  void protect(Work work) {
    const auto enter = [](lua_State* lua) {
      (*static_cast<Work*>(lua_touserdata(lua, 1)))(lua);
      return 0;
    };
    if (lua_cpcall(lua_, enter, &work) != 0) check_status(usage_, -1);  // Errors of the script do not come here.
    lua_settop(lua_, 0);
  }

  // Or returns the error.
  std::optional<std::string> push_function(lua_State* lua, const Script& script) {
    const Shebang shebang = read_shebang(script.source);
    if (!shebang.error.empty()) return shebang.error;
    usage_.forbids_writes = shebang.forbids_writes;
    if (const auto known = functions_.find(script.sha); known != functions_.end()) {
      lua_rawgeti(lua, LUA_REGISTRYINDEX, known->second);
      return std::nullopt;
    }
    const std::string error = "ERR Error compiling script (new function): ";
    if (script.source.starts_with(LUA_SIGNATURE[0])) return error + "bytecode is not accepted";
    // This version's parser does not protect the name of a chunk from the collector (CVE-2025-49844).
    lua_gc(lua, LUA_GCSTOP, 0);
    std::string_view unread = shebang.code;
    const int failed = lua_load(lua, read_source, &unread, "@user_script");
    lua_gc(lua, LUA_GCRESTART, 0);
    check_status(usage_, failed);
    check_limits(lua);
    longest_source_bytes_ = std::max(longest_source_bytes_, script.source.size());
    if (failed != 0) return error + std::string(lua_text(lua, -1));
    lua_rawgeti(lua, LUA_REGISTRYINDEX, globals_);
    lua_setfenv(lua, -2);
    lua_pushvalue(lua, -1);
    functions_.emplace(script.sha, luaL_ref(lua, LUA_REGISTRYINDEX));
    return std::nullopt;
  }

  void set_list(lua_State* lua, const char* name, Arguments texts) const {
    lua_rawgeti(lua, LUA_REGISTRYINDEX, writable_globals_);
    lua_createtable(lua, static_cast<int>(texts.size()), 0);
    StepMeter meter(lua);
    int index = 0;
    for (const std::string_view text : texts) {
      meter.count_value(text.size());
      push_text(lua, text);
      lua_rawseti(lua, -2, ++index);
    }
    lua_setfield(lua, -2, name);
    lua_pop(lua, 1);
  }

  void call_function(lua_State* lua, Call& call) {
    const Script& script = *call.script->script;
    lua_rawgeti(lua, LUA_REGISTRYINDEX, error_handler_);
    if (const auto error = push_function(lua, script)) return call.reply.error(*error);
    const auto key_count = static_cast<std::size_t>(call.integer(2).value_or(0));
    set_list(lua, "KEYS", call.arguments.subspan(3, key_count));
    set_list(lua, "ARGV", call.arguments.subspan(3 + key_count));
    if (!call.meter.check_time()) return;  // An EXEC may have many scripts that are too short for the hook.
    call.meter.enter(CostMeter::Phase::script);
    const int failed = call_within_limits(lua, -2);
    if (usage_.is_stopped) return;
    if (failed == 0) return reply_with_value(lua, call);
    const bool has_code = lua_istable(lua, -1) && push_member(lua, -1, "err") == LUA_TSTRING;
    const std::string_view message = lua_isstring(lua, -1) != 0 ? lua_text(lua, -1) : name_of_other_error(lua);
    const bool is_of_command = !usage_.error_of_command.empty() && message.ends_with(usage_.error_of_command);
    if (const auto unexpected = unexpected_error_in(message, usage_); unexpected && drop_writes(usage_, *unexpected)) {
      return call.meter.explain(is_of_command ? usage_.failed_command : "");
    }
    call.reply.error((has_code ? "" : "ERR ") + std::string(message) + " script: " + script.sha + ", on @user_script:" +
                     std::to_string(usage_.error_line) + "." + (is_of_command ? usage_.failed_command : ""));
  }

  ScriptUsage usage_;
  lua_State* lua_ = nullptr;
  int globals_ = LUA_NOREF;
  int writable_globals_ = LUA_NOREF;
  int error_handler_ = LUA_NOREF;
  std::size_t longest_source_bytes_ = 0;
  std::map<std::string, int, std::less<>> functions_;  // by the digest of their source
};

template <class Work>
void with_interpreter(std::string_view owner, Work work) {
  thread_local std::map<std::string, Interpreter, std::less<>> interpreters;
  auto found = interpreters.find(owner);
  if (found == interpreters.end()) {
    if (interpreters.size() == interpreters_max) interpreters.clear();
    found = interpreters.try_emplace(std::string(owner)).first;
  }
  work(found->second);
  if (!found->second.tidy_up()) interpreters.erase(found);
}

}  // namespace

std::optional<std::string> compile_error(std::string_view owner, const Script& script, Turn& turn) {
  if (script.source.size() > script_source_bytes_max) {
    return note_refusal("ERR a script may have " + std::to_string(script_source_bytes_max) + " bytes");
  }
  std::optional<std::string> error;
  const MonotonicTime begun = MonotonicClock::now();
  with_interpreter(owner, [&](Interpreter& interpreter) { error = interpreter.compile(script); });
  turn.spend(MonotonicClock::now() - begun);
  return error;
}

void run_script(Call& call) {
  const std::shared_ptr<const ApiKey>& key = call.script->api_key;
  with_interpreter(key ? std::string_view(key->id) : "", [&](Interpreter& interpreter) { interpreter.run(call); });
}

}  // namespace armazem::resp
