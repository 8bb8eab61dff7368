// The answer of POST /batch while it is made: one JSON object for each operation, in any order.
//
// Thread rule: the request's loop.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "http/handlers/handlers.h"

namespace armazem::http {

class BatchResults {
 public:
  // `request` must outlive the results.
  BatchResults(const Request& request, std::size_t count)
      : request_(request), request_id_(request_id_or_new(request.head)), results_(count) {}

  // These replace the result at `place`. It has no closing brace yet, so that members can follow.
  std::string& refuse(std::size_t place, const Key& key, const Problem& problem, const Version& version = {});
  std::string& succeed(std::size_t place, const Key& key, int status, const Version& version);
  std::string& found(std::size_t place, const Key& key, const Record& record);
  // Of an operation in a transaction. Takes the value out of `result`.
  void add(std::size_t place, const StoreOperation& operation, OperationResult& result);

  // The body of the answer. Once.
  [[nodiscard]] std::string finish();

 private:
  const Request& request_;
  const std::string request_id_;  // in every problem of the batch
  std::vector<std::string> results_;
};

// nullopt: the operation did what it should.
[[nodiscard]] std::optional<Problem> problem_of(const StoreOperation& operation, const OperationResult& result);
// Of a transaction that the store has not decided, or not answered. `key` is one that it writes.
[[nodiscard]] Problem transaction_problem(const Error& error, OpId op, const Version& sent, const Key& key);
[[nodiscard]] Problem expiry_in_the_past();
[[nodiscard]] Problem restored_too_far_ahead(const Error& of_clock);
[[nodiscard]] std::optional<Problem> check_right(const Request& request, const StoreOperation& operation);

// ---- atomic_batch.cc

// Before a transaction on these keys, waits until the write of Armazem-Min-Version is applied and its time has passed.
Task<std::optional<Problem>> wait_for_token(const Services& services, const Request& request,
                                            std::vector<DeclaredKey> keys, Deadline deadline);
Task<std::optional<Problem>> run_atomically(const Services& services, const Request& request,
                                            std::vector<StoreOperation> operations, std::string& body);

}  // namespace armazem::http
