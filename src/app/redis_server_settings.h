// The settings of `armazem redis-server`: the directives of Redis, over which our variables win.
#pragma once

#include <array>
#include <span>
#include <string_view>

#include "app/settings.h"
#include "drop_in/redis_options.h"

namespace armazem {

inline constexpr const char* keep_variable = "ARMAZEM_KEEP";
inline constexpr const char* incomplete_variable = "ARMAZEM_ALLOW_INCOMPLETE";
inline constexpr const char* image_variable = "ARMAZEM_REDIS_IMAGE";  // The image armazem-redis sets it.
inline constexpr std::array<std::string_view, 3> redis_server_variables{keep_variable, incomplete_variable,
                                                                        image_variable};

// The server notes its HTTP port in this file of the store.
inline constexpr std::string_view http_port_file = "HTTP-PORT";

inline constexpr std::string_view redis_server_usage = R"(Usage: armazem redis-server [redis.conf] [--DIRECTIVE VALUE…]…

Serves in place of Redis, with its directives. The first start loads its dump or append-only file into DIR/armazem.
It saves at its save points and at a stop, as Redis does. The variables of 'armazem settings' win over
the directives.

  ARMAZEM_ALLOW_INCOMPLETE=true   Start without the data that Armazém cannot keep.
  ARMAZEM_KEEP=…                  Choose between the store and changed files of Redis, as the error says.
)";

struct RedisServerSettings : drop_in::RedisOptions {
  bool is_in_image = false;
  bool accepts_losses = false;
  std::string keep = {};
  bool serves_http = true;
};

// Sets `settings.as_redis` and the password, and adds to `texts` what it lacks. It overwrites the password among the
// arguments, because other users can see those.
Result<void> add_redis_server_settings(std::span<char*> arguments, char** environment, SettingTexts& texts,
                                       Settings& settings);

// Returns the store and the port of such a server, for the other commands in its container.
[[nodiscard]] SettingTexts settings_of_local_redis_server(char** environment);

}  // namespace armazem
