#include "faults/crowd.h"

#include <utility>

namespace armazem::faults {
namespace {

constexpr std::size_t writers = 32;
constexpr std::chrono::milliseconds between_rounds{500};
constexpr std::chrono::seconds answer_max{12};

std::string seconds_of(std::chrono::steady_clock::time_point moment) {
  return std::to_string(std::chrono::duration<double>(moment.time_since_epoch()).count());
}

}  // namespace

Crowd::Crowd(const Run& run, const std::vector<std::uint16_t>& ports, std::function<void(const std::string&)> say)
    : run_(run), say_(std::move(say)), target_("/store/" + run.key_prefix + "crowd") {
  for (std::size_t number = 0; number < writers; ++number) {
    threads_.emplace_back([this, port = ports[number % ports.size()]] { write_again_and_again(port); });
  }
}

void Crowd::write_again_and_again(std::uint16_t port) {
  HttpConnection connection(port, answer_max);
  const std::string request =
      "PUT " + target_ + " HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: text/plain\r\nContent-Length: 1\r\n\r\n1";
  while (!run_.stopping) {
    const auto begin = std::chrono::steady_clock::now();
    note(connection.ask(request), begin);
    ++writes_;
    // The same moment for all of them.
    const auto rounds = (std::chrono::steady_clock::now() - run_.begin) / between_rounds;
    std::this_thread::sleep_until(run_.begin + (rounds + 1) * between_rounds);
  }
}

void Crowd::note(const HttpAnswer& answer, std::chrono::steady_clock::time_point begin) {
  if (answer.status == 200 || answer.status == 201) {
    const std::scoped_lock lock(mutex_);
    newest_ = std::max(newest_, version_in(answer.version));
  } else if (answer.status >= 500) {
    say_("{\"refused\":" + std::to_string(answer.status) + ",\"why\":\"" + text_member(answer.body, "detail") +
         "\",\"begin\":" + seconds_of(begin) + ",\"end\":" + seconds_of(std::chrono::steady_clock::now()) + "}");
  }
}

std::string Crowd::complaint(std::uint16_t port) const {
  HttpConnection connection(port, answer_max);
  const HttpAnswer answer =
      connection.ask("GET " + target_ + "?raw HTTP/1.1\r\nHost: 127.0.0.1\r\nCache-Control: no-cache\r\n\r\n");
  const std::scoped_lock lock(mutex_);
  if (newest_.is_nil() || version_in(answer.version) >= newest_) return "";
  return "the key that all wrote: " + std::to_string(answer.status) + " with version " + answer.version + ", but " +
         newest_.text() + " was acknowledged";
}

}  // namespace armazem::faults
