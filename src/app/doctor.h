// `armazem doctor`: checks the settings of a server and the tiers that they name, and changes no data.
#pragma once

#include <chrono>
#include <iosfwd>

#include "app/settings.h"

namespace armazem {

inline constexpr int exit_only_warnings = 3;

struct DoctorRequest {
  std::chrono::milliseconds timeout{5'000};  // of each call to a tier
  bool of_worker = false;                    // the settings are those of `armazem worker`
  bool json = false;
  bool redundancy = false;                   // only the checks of app/redundancy.h
};

// Prints a line for each check. Returns 0, exit_failure if there is a problem, or exit_only_warnings. Ends the process
// if a check hangs in a call that cannot be interrupted.
int run_doctor(const Settings& settings, const DoctorRequest& request, std::ostream& out);

}  // namespace armazem
