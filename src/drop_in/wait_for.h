// Lets the thread that prepares the store wait for one call to it.
#pragma once

#include <utility>

#include "io/io_loop.h"

namespace armazem::drop_in {

template <class T>
Task<void> keep_result(Task<T> task, T* into) {
  *into = co_await std::move(task);
}

template <class T>
T wait_for(io::IoLoop& loop, Task<T> task) {
  T result;
  io::run_to_end(loop, keep_result(std::move(task), &result));
  return result;
}

}  // namespace armazem::drop_in
