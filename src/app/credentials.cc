#include "app/credentials.h"

#include <string>
#include <utility>

#include "io/log.h"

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
