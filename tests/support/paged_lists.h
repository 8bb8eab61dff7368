// Transactions on lists of numbers, for the tests of stores. They declare no key.
#pragma once

#include <string>
#include <vector>

#include "collections/list.h"
#include "core/write_step.h"
#include "support/scripted_transaction.h"

namespace armazem::test {

inline Batch tiny_pages(const std::vector<Script>& transactions) {
  Batch batch{{}, {transactions.begin(), transactions.end()}};
  batch.page_bytes = limits::page_bytes_min;
  return batch;
}

// Appends the numbers from 0.
inline Script push_numbers(const std::string& name, std::size_t count) {
  return script({}, [name, count](TransactionView& view) {
    std::vector<std::string> numbers(count);
    List list(view, view.open(key(name)));
    for (std::size_t i = 0; i < count; ++i) list.insert(list.size(), numbers[i] = std::to_string(i));
    list.save();
    view.commit();
    return "";
  });
}

// Moves the first number to the end of another list, and answers with it.
inline Script move_number(const std::string& from, const std::string& to) {
  return script({}, [from, to](TransactionView& view) {
    List source(view, view.open(key(from)));
    List target(view, view.open(key(to)));
    const Collection first = source.empty() ? Collection() : source.read({0, 1});
    std::string number(first.empty() ? "" : first.front().name);
    if (source.empty()) return number;
    source.erase({0, 1});
    target.insert(target.size(), number);
    source.save();
    target.save();
    view.commit();
    return number;
  });
}

// Answers with how many numbers there are, and their sum.
inline Script sum_of_lists(const std::vector<std::string>& names) {
  return script({}, [names](TransactionView& view) {
    std::int64_t count = 0;
    std::int64_t sum = 0;
    for (const std::string& name : names) {
      List list(view, view.open(key(name)));
      for (const CollectionMember& number : list.read({0, list.size()})) {
        ++count;
        sum += parse_counter(number.name).value_or(0);
      }
    }
    return std::to_string(count) + " " + std::to_string(sum);
  });
}

}  // namespace armazem::test
