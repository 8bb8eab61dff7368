#include "drop_in/default_user.h"

#include <format>
#include <set>
#include <span>
#include <string_view>

#include "core/text.h"
#include "io/saved_text.h"
#include "io/sha256.h"

namespace armazem::drop_in {
namespace {

std::unexpected<Error> unkept_acl(const Directive& line, std::string_view why) {
  return fail(ErrorCode::invalid_argument, std::format("{}: {}: {}", line.place, line.name, why));
}

// It is the form in which CONFIG REWRITE and ACL SAVE write a password.
std::string hashed_password(std::string_view password) {
  std::string rule = "#";
  append_hex(rule, std::string_view(io::sha256(password)));
  return rule;
}

struct DefaultUser {
  bool is_on = false;
  bool has_keys = false;
  bool has_channels = false;
  bool has_commands = false;
  bool needs_no_password = false;
  std::set<std::string> passwords;  // Each is a rule that begins with > or #.

  // Returns false for a rule that may restrict the user.
  bool take(const std::string& rule) {
    const std::string word = io::lower_case(rule);
    if (word == "on") {
      is_on = true;
    } else if (word == "~*" || word == "allkeys") {
      has_keys = true;
    } else if (word == "&*" || word == "allchannels" || word == "resetchannels") {
      has_channels = word != "resetchannels";
    } else if (word == "+@all" || word == "allcommands") {
      has_commands = true;
    } else if (word == "nopass") {
      needs_no_password = true;
      passwords.clear();
    } else if (rule.size() > 1 && (rule.starts_with('>') || rule.starts_with('#'))) {
      needs_no_password = false;
      passwords.insert(rule);
    } else {
      return word == "sanitize-payload" || word == "skip-sanitize-payload";
    }
    return true;
  }
};

}  // namespace

Result<std::string> password_by_acl(const Directives& users, const std::string& requirepass) {
  constexpr std::string_view only_default =
      "there are no ACL users but 'default' with all permissions and one password. For several, see 'armazem keys --help'";
  if (users.empty()) return requirepass;
  const Directive& line = users.back();
  if (users.size() > 1 || line.name != "user" || line.values.empty() || line.values.front() != "default") {
    return unkept_acl(line, only_default);
  }
  DefaultUser user;
  for (const std::string& rule : std::span(line.values).subspan(1)) {
    if (!user.take(rule)) return unkept_acl(line, only_default);
  }
  const bool has_all = user.is_on && user.has_keys && user.has_channels && user.has_commands;
  if (!has_all || user.passwords.size() != (user.needs_no_password ? 0U : 1U)) return unkept_acl(line, only_default);

  const std::string rule = user.needs_no_password ? ">" : *user.passwords.begin();
  if (rule == hashed_password(requirepass) || rule == ">" + requirepass) return requirepass;
  if (rule.starts_with('#'))
    return unkept_acl(line, "it has only the hash of a password. Give that one with requirepass");
  if (!requirepass.empty()) return unkept_acl(line, "it contradicts requirepass. Leave out one of them");
  return rule.substr(1);
}

}  // namespace armazem::drop_in
