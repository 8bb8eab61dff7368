// The files that a process reads again while it runs: its certificate and the API keys.
#pragma once

#include <memory>
#include <string_view>

#include "access/key_ring.h"
#include "app/settings.h"
#include "core/result.h"
#include "io/reloadable.h"
#include "io/tls.h"

namespace armazem {

// nullptr without --tls-certificate.
[[nodiscard]] Result<std::unique_ptr<io::ServerCertificate>> open_certificate(const Settings& settings);
// nullptr without --keys.
[[nodiscard]] Result<std::unique_ptr<KeyRing>> open_keys(const Settings& settings);
// Reads the files again if they have changed, or always with `force`, and logs the result. `files` may be null.
void reload(Reloadable* files, std::string_view name, bool force);

}  // namespace armazem
