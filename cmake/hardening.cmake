# Warnings and hardening: OpenSSF "Compiler Options Hardening Guide for C and C++". Sanitizer builds leave the hardening
# out, because FORTIFY and AddressSanitizer contradict each other.
add_library(armazem_flags INTERFACE)
# Every library here ends in a program, none in a shared one: one kind of code, and one set of precompiled headers.
target_compile_options(armazem_flags INTERFACE -fPIE
  -Wall -Wextra -Wpedantic -Wformat=2 -Wconversion -Wimplicit-fallthrough -Wnon-virtual-dtor
  -Woverloaded-virtual -Werror=format-security -Werror=return-type -Werror=unused-result)
if(NOT ARMAZEM_UNITY)
  # A unity build shows a file the names of its neighbours. The preset lint has none, so clang-tidy checks for shadows.
  target_compile_options(armazem_flags INTERFACE -Wshadow)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC reports variables inside coroutine frames and optionals that are in fact set.
  target_compile_options(armazem_flags INTERFACE -Wno-maybe-uninitialized -Wbidi-chars=any)
  # In a unity build GCC takes our sources for headers, whose classes must not use anonymous namespaces.
  target_compile_options(armazem_flags INTERFACE -Wno-subobject-linkage)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Checks the annotations of core/mutex.h.
  target_compile_options(armazem_flags INTERFACE -Wthread-safety -Werror=thread-safety)
endif()

if(ARMAZEM_SANITIZE)
  target_compile_options(armazem_flags INTERFACE -fsanitize=${ARMAZEM_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  target_link_options(armazem_flags INTERFACE -fsanitize=${ARMAZEM_SANITIZE})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # The instrumentation causes false warnings, and the release build gives the true ones.
    target_compile_options(armazem_flags INTERFACE -w)
    # Coroutines make no tail calls here, so an await that does not suspend takes up to 416 bytes of stack. If a test
    # overflows it, add -foptimize-sibling-calls and --param=asan-stack=0 or --param=tsan-instrument-func-entry-exit=0.
    # A shared runtime must be the first library, but some tests preload another.
    target_link_options(armazem_flags INTERFACE -static-libasan -static-libtsan -static-libubsan)
  endif()
else()
  target_compile_options(armazem_flags INTERFACE
    -fstack-protector-strong -fstack-clash-protection -ftrivial-auto-var-init=zero
    -fno-delete-null-pointer-checks -fno-strict-overflow)
  if(CMAKE_BUILD_TYPE STREQUAL "Release" OR CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
    target_compile_options(armazem_flags INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
  endif()
  target_compile_options(armazem_flags INTERFACE -fstrict-flex-arrays=3)
  if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_compile_options(armazem_flags INTERFACE -fcf-protection=full)
  endif()
  target_link_options(armazem_flags INTERFACE -Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack -Wl,-z,nodlopen -Wl,--as-needed)
endif()
target_link_options(armazem_flags INTERFACE -pie)
target_compile_definitions(armazem_flags INTERFACE _GLIBCXX_ASSERTIONS)
