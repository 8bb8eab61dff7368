// The settings of a connection that commands can change inside MULTI.
#pragma once

#include <string>

namespace armazem::resp {

struct ConnectionChoices {
  int database = 0;
  std::string name;
  std::string library_name;
  std::string library_version;
};

}  // namespace armazem::resp
