#include "app/credentials.h"

#include <string>
#include <utility>

#include "io/log.h"
#include "io/password_file.h"

namespace armazem {

Result<std::unique_ptr<io::ServerCertificate>> open_certificate(const Settings& settings) {
  if (settings.tls_certificate.empty()) return std::unique_ptr<io::ServerCertificate>();
  auto opened = io::ServerCertificate::open(settings.tls_certificate, settings.tls_key);
  if (!opened) return fail(std::move(opened.error()).with_context("--tls-certificate, --tls-key"));
  return opened;
}

Result<std::unique_ptr<KeyRing>> open_keys(const Settings& settings) {
  if (settings.keys_file.empty()) return std::unique_ptr<KeyRing>();
  auto opened = KeyRing::open(settings.keys_file);
  if (!opened) return fail(std::move(opened.error()).with_context("--keys"));
  return opened;
}

Result<std::unique_ptr<Password>> open_password(const Settings& settings) {
  if (!settings.has_password()) return std::unique_ptr<Password>();
  const std::string source(settings.password ? password_variable : "--redis-password-file");
  if (settings.password && !settings.password_file.empty()) {
    return fail(ErrorCode::invalid_argument, source + " and --redis-password-file are both set; keep one");
  }
  const Result<std::string> text =
      settings.password ? *settings.password : io::read_password_file(settings.password_file);
  Result<void> valid = text ? Password::validate(*text) : fail(text.error());
  if (!valid) return fail(std::move(valid.error()).with_context(source));
  if (text->ends_with(' ')) {
    log::warn("the password ends with a blank, so HTTP and the command line cannot sign in; remove the blank",
              {{"event", "access"}, {"setting", source}});
  }
  return std::make_unique<Password>(*text, settings.access.bad_keys);
}

void reload(Reloadable* files, std::string_view name, bool force) {
  if (files == nullptr) return;
  Result<bool> read = true;
  if (!force) read = files->reload_if_changed();
  else if (Result<void> done = files->reload(); !done) read = fail(std::move(done.error()));
  if (!read) {
    log::error(std::string(name) + ": cannot be used, so the old content stays in force",
               {{"event", "access"}, {"reason", read.error().message}});
  } else if (*read) {
    log::info(std::string(name) + ": reloaded", {{"event", "access"}});
  }
}

}  // namespace armazem
