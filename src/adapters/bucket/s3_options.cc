#include "adapters/bucket/s3_options.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <utility>

#include "core/text.h"
#include "io/saved_text.h"

namespace armazem {
namespace {

using NamedTexts = std::map<std::string, std::string>;

constexpr std::size_t credentials_bytes_max = std::size_t{64} << 10;

std::unexpected<Error> bad_s3_setting(const std::string& why) { return fail(ErrorCode::invalid_argument, why); }

bool is_word(std::string_view text, std::string_view signs) {
  const auto is_allowed = [signs](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 || signs.contains(c);
  };
  return !text.empty() && std::ranges::all_of(text, is_allowed);
}

std::pair<std::string_view, std::string_view> cut_at(std::string_view text, char separator) {
  const std::size_t at = text.find(separator);
  return {text.substr(0, at), at == text.npos ? "" : text.substr(at + 1)};
}

Result<NamedTexts> parse_s3_query(std::string_view query) {
  NamedTexts given{{"endpoint", ""}, {"region", ""}, {"ca", ""}, {"exclusive", ""}, {"style", ""}};
  if (query.empty()) return given;
  for (const std::string_view part : split(query, '&')) {
    const auto [name, value] = cut_at(part, '=');
    const auto known = given.find(std::string(name));
    if (known == given.end() || !known->second.empty()) {
      return bad_s3_setting("the URL may have the parameters endpoint, region, ca, exclusive and style, each once");
    }
    known->second = percent_decode(value).value_or("");
    if (known->second.empty()) return bad_s3_setting("the parameter " + known->first + " needs a value");
  }
  return given;
}

// Versions of libcurl sign other characters in different ways.
bool is_plain_path(std::string_view path) {
  return std::ranges::all_of(split(path, '/'),
                             [](std::string_view part) { return is_word(part, "-_.") && part != "." && part != ".."; });
}

Result<std::string> bucket_url(const std::string& bucket, std::string endpoint, const std::string& region,
                               const std::string& style) {
  if (!style.empty() && style != "host" && style != "path") return bad_s3_setting("style must be host or path");
  // Amazon's certificate does not cover a name with dots.
  const bool is_in_host = style.empty() ? endpoint.empty() && !bucket.contains('.') : style == "host";
  if (endpoint.empty()) endpoint = "s3." + region + ".amazonaws.com";
  if (!endpoint.starts_with("http://") && !endpoint.starts_with("https://")) endpoint.insert(0, "https://");
  const std::size_t host_at = endpoint.find("//") + 2;
  if (endpoint.size() > host_at && endpoint.ends_with('/')) endpoint.pop_back();
  const auto [host, path] = cut_at(std::string_view(endpoint).substr(host_at), '/');
  if (!is_word(host, "-_.:[]") || host.ends_with(':') || endpoint.ends_with('/') ||
      !(path.empty() || is_plain_path(path))) {
    return bad_s3_setting("the endpoint must look like https://host:port or https://host/path, without a login");
  }
  if (!is_in_host) return endpoint + "/" + bucket;
  return endpoint.insert(host_at, bucket + ".");
}

std::string first_given(std::initializer_list<std::string> texts) {
  const auto* found = std::ranges::find_if(texts, [](const std::string& text) { return !text.empty(); });
  return found == texts.end() ? "" : *found;
}

// The names are in lower case.
NamedTexts parse_credentials(std::string_view text) {
  NamedTexts values;
  bool counts = true;
  for (std::string_view line : split(text, '\n')) {
    line = io::without_blanks(line);
    if (line.starts_with('[')) counts = line == "[default]";
    if (constexpr std::string_view shell = "export "; line.starts_with(shell)) line.remove_prefix(shell.size());
    auto [name, value] = cut_at(line, '=');
    value = io::without_blanks(value);
    const bool is_quoted = value.size() >= 2 && value.front() == value.back() && value.find_first_of("\"'") == 0;
    if (counts)
      values[io::lower_case(io::without_blanks(name))] = is_quoted ? value.substr(1, value.size() - 2) : value;
  }
  return values;
}

}  // namespace

Result<S3Options> parse_s3_url(std::string_view url, const Variables& variables) {
  auto [path, query] = cut_at(url.substr(url.find("//") + 2), '?');
  if (path.ends_with('/')) path.remove_suffix(1);
  if (!is_plain_path(path)) {
    return bad_s3_setting(
        "write s3://BUCKET/PREFIX with letters, digits, '-', '_' and '.'. Give a host as ?endpoint=https://HOST, and "
        "credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  Result<NamedTexts> parsed = parse_s3_query(query);
  if (!parsed) return fail(std::move(parsed.error()));
  NamedTexts& given = *parsed;
  const auto [bucket, prefix] = cut_at(path, '/');

  S3Options options;
  if (!prefix.empty()) options.prefix = std::string(prefix) + "/";
  options.region =
      first_given({given["region"], variables("AWS_REGION"), variables("AWS_DEFAULT_REGION"), "us-east-1"});
  if (!is_word(options.region, "-_")) return bad_s3_setting("the region must look like eu-west-1");
  options.ca_file = given["ca"];
  options.is_exclusive = given["exclusive"].empty() || given["exclusive"] == "yes";
  if (!options.is_exclusive && given["exclusive"] != "no") return bad_s3_setting("exclusive must be yes or no");
  const std::string endpoint =
      first_given({given["endpoint"], variables("AWS_ENDPOINT_URL_S3"), variables("AWS_ENDPOINT_URL")});
  Result<std::string> base = bucket_url(std::string(bucket), endpoint, options.region, given["style"]);
  if (!base) return fail(std::move(base.error()));
  options.bucket_url = std::move(*base);
  return options;
}

Result<void> read_s3_credentials(const std::string& file, const Variables& variables, S3Options& into) {
  const Result<std::string> text = file.empty() ? std::string() : io::read_plain_text(file, credentials_bytes_max);
  // The message leaves out the name, in case the credentials themselves were given.
  if (!text) return bad_s3_setting("the file of --archive-credentials does not exist, or this user cannot read it");
  NamedTexts saved = parse_credentials(*text);
  const auto value_of = [&](const char* name) {
    return file.empty() ? std::string(io::without_blanks(variables(name))) : saved[io::lower_case(name)];
  };
  S3Credentials found{value_of("AWS_ACCESS_KEY_ID"), value_of("AWS_SECRET_ACCESS_KEY"), value_of("AWS_SESSION_TOKEN")};
  if (found.key_id.empty() || found.secret.empty()) {
    return bad_s3_setting(std::string("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in ") +
                          (file.empty() ? "the environment, or in " : "") + "the file of --archive-credentials");
  }
  const auto is_control = [](unsigned char c) { return std::iscntrl(c) != 0; };
  if (std::ranges::any_of(found.key_id + found.secret + found.session_token, is_control)) {
    return bad_s3_setting("the credentials have a line break or another control character inside");
  }
  into.credentials = std::move(found);
  into.credentials_file = file;
  return {};
}

}  // namespace armazem
