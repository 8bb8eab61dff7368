#include "resp/commands/call.h"

namespace armazem::resp {

void Call::publish_events(EventClasses /*kind*/, std::string_view /*event*/, std::size_t /*i*/) {}

}  // namespace armazem::resp
