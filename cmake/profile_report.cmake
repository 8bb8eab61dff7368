# Says how well the profile fits the objects in the working directory, from the warnings that with_profile.sh has kept.
# A profile that does not fit costs only speed, so this fails only with REQUIRED.
set(functions_max 100)  # A small change of the sources needs no new profile.

set(objects 0)
set(objects_without 0)
set(functions_without 0)
file(STRINGS compile_commands.json outputs REGEX "^ *\"output\": .*\\.o\"" ENCODING UTF-8)
foreach(output IN LISTS outputs)
  string(REGEX REPLACE "^ *\"output\": \"(.*)\".*" "\\1.misfits" file "${output}")
  if(EXISTS "${file}")
    file(READ "${file}" warnings)
    math(EXPR objects "${objects} + 1")
    if(warnings MATCHES "profile count data file not found")
      math(EXPR objects_without "${objects_without} + 1")
    else()
      string(REGEX MATCHALL "\n" lines "${warnings}")
      list(LENGTH lines count)
      math(EXPR functions_without "${functions_without} + ${count}")
    endif()
  endif()
endforeach()

set(figures "${objects_without} of ${objects} objects and ${functions_without} other functions have no counts")
if(objects GREATER 0 AND objects_without EQUAL 0 AND functions_without LESS_EQUAL functions_max)
  message(NOTICE "The profile fits: ${figures}.")
  return()
endif()
message(NOTICE "The profile is stale: ${figures}.\n"
               "The program is correct, but slower than it could be. scripts/profile.sh records a new profile.")
if(REQUIRED)
  message(FATAL_ERROR "This build requires a profile that fits (ARMAZEM_REQUIRE_PROFILE).")
endif()
