#include "service/receipt.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <iterator>
#include <tuple>

#include "core/limits.h"
#include "support/mutations.h"

namespace armazem::test {
namespace {

using ReceiptStatus = OperationResult::Status;

std::vector<OperationResult> one_of_each() {
  return {{ReceiptStatus::created, version(1, 2), INT64_MIN, epoch_ms},
          {ReceiptStatus::found, version(3, 4), {}, {}, {std::string("\0\xFF", 2), "image/png", ValueForm::bytes}},
          {ReceiptStatus::found, version(3, 4), {}, {}, {"", "text/plain", ValueForm::text}},
          {ReceiptStatus::out_of_range, {}, -1},
          {ReceiptStatus::absent},
          {ReceiptStatus::already_expired}};
}

TEST(Receipt, GivesEveryResultBack) {
  const std::vector<OperationResult> results = one_of_each();
  const auto back = decode_receipt(encode_receipt(results)).value();
  const auto parts = [](const OperationResult& one) {
    return std::tie(one.status, one.version, one.number, one.expires_at_ms, one.value);
  };
  EXPECT_TRUE(std::ranges::equal(back, results, {}, parts, parts));
}

TEST(Receipt, ItsBytesStayTheSame) {
  const std::vector<OperationResult> sum{{ReceiptStatus::replaced, {}, 5, 300}};
  EXPECT_EQ(encode_receipt(sum), "\x01\x01\x12\xAC\x02\x05");
}

TEST(Receipt, KeepsTheValuesThatFit) {
  std::vector<OperationResult> results(4, {ReceiptStatus::found});
  results[0].value.bytes.assign(limits::receipt_value_bytes_max - 1, 'x');
  results[1].value.bytes = "too large";
  results[2].value.bytes = "x";
  results[3].value.bytes = "x";
  const auto back = decode_receipt(encode_receipt(results)).value();
  std::vector<ReceiptStatus> statuses;
  std::ranges::transform(back, std::back_inserter(statuses), &OperationResult::status);
  EXPECT_EQ(statuses, (std::vector{ReceiptStatus::found, ReceiptStatus::forgotten, ReceiptStatus::found,
                                   ReceiptStatus::forgotten}));
}

TEST(Receipt, ACutOneIsRefusedOrHasFewerResults) {
  const std::string whole = encode_receipt(one_of_each());
  for (std::size_t size = 0; size < whole.size(); ++size) {
    const auto back = decode_receipt(whole.substr(0, size));
    EXPECT_TRUE(!back || back->size() < one_of_each().size()) << size;
  }
}

TEST(Receipt, UnknownFormatsStatusesAndFormsAreRefused) {
  for (const char* const bytes : {"\x02", "\x01\x0C\x04", "\x01\x01\x0C"}) EXPECT_FALSE(decode_receipt(bytes));
}

}  // namespace
}  // namespace armazem::test
