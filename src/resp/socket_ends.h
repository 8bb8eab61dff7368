// The addresses at the two ends of a client's socket.
#pragma once

#include "resp/session/activity.h"

namespace armazem::resp {

// Fills in the descriptor, the local address and both ports. What the system does not tell stays empty.
void note_socket_ends(int descriptor, Activity& activity);

}  // namespace armazem::resp
