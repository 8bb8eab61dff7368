// Recognises the commands with which libraries take jobs and put them back (docs/adr/0047).
#pragma once

#include <span>
#include <string_view>

#include "resp/execution/run.h"

namespace armazem::resp {

// Adds what a command, or an EXEC with its commands, seems to have taken.
void note_taking(std::span<const Step> unit, std::string_view answer, Taking& taking) noexcept;

// Returns true for what only a worker of a known library writes. It may use a connection that has taken nothing.
[[nodiscard]] bool is_write_of_worker(const Step& step) noexcept;

// Returns the id of the Celery task that sends a new task, or nothing. A retry is no new task.
[[nodiscard]] std::string_view parent_of_new_task(std::span<const Step> steps) noexcept;

// These return the delivery tag of the Celery job that a pop answers with, or whose copy a command begins.
// Otherwise it is empty.
[[nodiscard]] std::string_view tag_of_popped_job(std::string_view answer) noexcept;
[[nodiscard]] std::string_view tag_of_copied_job(const Command& command, Arguments arguments) noexcept;

// Removals count too, because clients also take a job by reading and removing it.
[[nodiscard]] bool is_pop(const Step& step) noexcept;
[[nodiscard]] bool may_store_job(const Step& step) noexcept;
// Returns true if a known library stores a job with these steps, and none of them could hand one out.
[[nodiscard]] bool saves_job_of_worker(std::span<const Step> steps) noexcept;
// Returns true if the steps add to a list or a sorted set, and remove nothing.
[[nodiscard]] bool only_enqueues(std::span<const Step> steps) noexcept;

}  // namespace armazem::resp
