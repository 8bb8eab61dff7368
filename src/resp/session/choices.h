// The settings of a connection that commands can change inside MULTI.
#pragma once

#include <string>

#include "resp/config/setting_forms.h"

namespace armazem::resp {

struct ConnectionChoices {
  int database = 0;
  std::string name;
  std::string library_name;
  std::string library_version;
  SettingValues queued_settings = {};
};

}  // namespace armazem::resp
