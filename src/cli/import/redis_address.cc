#include "cli/import/redis_address.h"

#include <cstdlib>
#include <utility>

#include "core/redis_names.h"
#include "core/text.h"
#include "io/saved_text.h"

namespace armazem::cli {
namespace {

constexpr std::uint16_t redis_default_port = 6379;
constexpr std::size_t password_file_bytes_max = std::size_t{64} << 10;

std::string scheme_of(std::string_view url) { return io::lower_case(io::without_blanks(url.substr(0, url.find(':')))); }

tl::unexpected<Failure> wrong_redis_url(const std::string& why) {
  const std::string form = ". Write redis://[USER:PASSWORD@]HOST[:PORT][/DATABASE], or rediss://… for TLS";
  return tl::unexpected(Failure{client_exit::usage, "--from: " + why + form});
}

OrFailure<RedisAddress> parse_redis_url(std::string_view text, const std::string& ca_file) {
  text = io::without_blanks(text);
  const std::string scheme = scheme_of(text);
  Result<io::ServerUrl> url =
      io::parse_server_url(scheme + std::string(text.substr(text.find(':'))),
                           scheme.starts_with("valkey") ? "valkey" : "redis", redis_default_port, redis_default_port);
  if (!url) return wrong_redis_url("the URL is malformed; '/', '?' and '%' in a password must be percent-encoded");
  if (url->hosts.size() > 1) return wrong_redis_url("the URL has more than one host");
  if (!url->options.empty()) return wrong_redis_url("the URL has a query");
  RedisAddress address{std::move(url->hosts.front()), nullptr, std::move(url->user), std::move(url->password), {}};
  if (!url->path.empty()) {
    const unsigned database = parse_digits<unsigned>(url->path).value_or(redis_databases);
    if (database >= unsigned{redis_databases}) return wrong_redis_url("the database is not a number from 0 to 15");
    address.database = static_cast<int>(database);
  }
  if (!url->tls && !ca_file.empty()) return wrong_redis_url("--from-ca-file is given, but the URL has no TLS");
  if (!url->tls) return address;
  auto context = io::TlsContext::for_client(ca_file);
  if (!context) return tl::unexpected(Failure{client_exit::local_data, "--from-ca-file: " + context.error().message});
  address.tls = std::move(*context);
  return address;
}

// Blanks may belong to a password; the end of its line does not.
OrFailure<std::string> password_in(const std::string& path) {
  Result<std::string> text = io::read_plain_text(path, password_file_bytes_max);
  if (text) text->erase(text->find_last_not_of("\r\n") + 1);
  if (text && !text->empty()) return std::move(*text);
  const std::string why = text ? "it is empty" : text.error().message;
  return tl::unexpected(
      Failure{client_exit::local_data, printable("cannot read a password from " + path + ": " + why)});
}

}  // namespace

std::string RedisAddress::text() const {
  return printable((tls ? "rediss://" : "redis://") + host.text()) + (database ? "/" + std::to_string(*database) : "");
}

bool is_redis_url(std::string_view path) {
  const std::size_t colon = path.find(':');
  const std::string scheme = scheme_of(path);
  return colon != std::string_view::npos && path.substr(colon).starts_with(":/") &&
         (scheme.starts_with("redis") || scheme.starts_with("valkey"));
}

OrFailure<RedisAddress> redis_address_of(const ClientOptions& options) {
  OrFailure<RedisAddress> address = parse_redis_url(options.path, options.from_ca_file);
  if (!address) return address;
  if (!options.from_password_file.empty()) {
    OrFailure<std::string> password = password_in(options.from_password_file);
    if (!password) return tl::unexpected(std::move(password.error()));
    address->password = std::move(*password);
  }
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment
  const char* const variable = std::getenv("REDISCLI_AUTH");
  if (address->password.empty() && variable != nullptr) address->password = variable;
  if (address->password.empty()) std::swap(address->user, address->password);  // redis://PASSWORD@HOST, as redis-cli
  return address;
}

}  // namespace armazem::cli
