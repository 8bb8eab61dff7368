// Transactions for tests, whose function is a lambda.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/counter_text.h"
#include "core/transaction.h"
#include "support/mutations.h"

namespace armazem::test {

class ScriptedTransaction final : public Transaction {
 public:
  // Returns the answer.
  using Body = std::function<std::string(TransactionView&)>;
  explicit ScriptedTransaction(Body body) : body_(std::move(body)) {}

  void run(TransactionView& view) override {
    ++runs;
    answer = body_(view);
  }

  int runs = 0;
  std::string answer;

 private:
  const Body body_;
};
using Script = std::shared_ptr<ScriptedTransaction>;

// Anonymous, with the values of its keys, and stamped at `ms` or later.
inline Script script(const std::vector<std::string>& names, ScriptedTransaction::Body body, std::uint64_t ms = 1) {
  auto made = std::make_shared<ScriptedTransaction>(std::move(body));
  for (const std::string& name : names) made->keys.push_back({key(name)});
  made->not_before = Tick::from_ms(epoch_ms + ms);
  return made;
}

inline Value text_value(std::string bytes) { return {std::move(bytes), "text/plain", ValueForm::text}; }

inline std::int64_t number_at(const TransactionView& view, std::size_t index) {
  return parse_counter(view.get(index).bytes).value_or(0);
}

// Does not commit. Returns the sum.
inline std::string add_at(TransactionView& view, std::size_t index, std::int64_t amount) {
  std::string sum = std::to_string(number_at(view, index) + amount);
  view.put(index, text_value(sum), view.get(index).expires_at_ms, TransactionView::Write::edit);
  return sum;
}

// Adds 1, and answers with the sum.
inline Script increment(const std::string& name, std::uint64_t ms = 1) {
  const auto body = [](TransactionView& view) {
    std::string sum = add_at(view, 0, 1);
    view.commit();
    return sum;
  };
  return script({name}, body, ms);
}

// Moves 1.
inline Script transfer(const std::string& from, const std::string& to) {
  return script({from, to}, [](TransactionView& view) {
    add_at(view, 0, -1);
    add_at(view, 1, 1);
    view.commit();
    return "moved";
  });
}

// Answers with the sum of the keys, and writes nothing.
inline Script total_of(const std::vector<std::string>& names) {
  return script(names, [count = names.size()](TransactionView& view) {
    std::int64_t total = 0;
    for (std::size_t i = 0; i < count; ++i) total += number_at(view, i);
    return std::to_string(total);
  });
}

}  // namespace armazem::test
