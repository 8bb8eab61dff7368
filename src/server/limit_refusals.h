// Libraries swallow errors. So each request that a limit refuses is counted, and the log names the limit.
//
// Thread rule: any thread.
#pragma once

#include <string>

namespace armazem {

// Returns `error`, which must hold no key and no value. It is counted under the setting that it names. The log gets at
// most one line a second for each setting.
std::string note_refusal(std::string error);

// Makes the counters appear before the first refusal.
void publish_refusal_counters();

}  // namespace armazem
