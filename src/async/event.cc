#include "async/event.h"

namespace armazem {

void Wakeups::post() {
  std::vector<std::coroutine_handle<>> handles;
  while (!waiting_.empty()) {
    Executor* const executor = waiting_.front().executor;
    handles.clear();
    std::erase_if(waiting_, [&](const Suspended& one) {
      if (one.executor != executor) return false;
      handles.push_back(one.handle);
      return true;
    });
    executor->post_all(handles);
  }
}

}  // namespace armazem
