// The certificate and the API keys, which a process reads again while it runs, and the password.
#pragma once

#include <memory>
#include <string_view>

#include "access/key_ring.h"
#include "access/password.h"
#include "app/settings.h"
#include "core/result.h"
#include "io/reloadable.h"
#include "io/tls.h"

namespace armazem {

// nullptr without --tls-certificate.
[[nodiscard]] Result<std::unique_ptr<io::ServerCertificate>> open_certificate(const Settings& settings);
// nullptr without --keys.
[[nodiscard]] Result<std::unique_ptr<KeyRing>> open_keys(const Settings& settings);
// nullptr without --redis-password-file and its variable.
[[nodiscard]] Result<std::unique_ptr<Password>> open_password(const Settings& settings);
// Reads the files again if they have changed, or always with `force`, and logs the result. `files` may be null.
void reload(Reloadable* files, std::string_view name, bool force);

}  // namespace armazem
