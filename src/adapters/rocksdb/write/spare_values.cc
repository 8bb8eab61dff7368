#include "adapters/rocksdb/write/spare_values.h"

#include <algorithm>
#include <utility>

#include "adapters/rocksdb/log/operations.h"

namespace armazem::rocks {
namespace {

constexpr std::size_t spare_values_max = 32;

}  // namespace

// A flush, the sweep and blind writes change keys without a slot, but they also change the version.
void SpareValues::fill(Slot& slot, std::string_view stored) {
  std::string& bytes = slot.record->value.bytes;
  const bool is_large = stored.size() > small_value_bytes_max;
  const auto spare = is_large ? std::ranges::find(spares_, slot.key->text(), &Spare::key) : spares_.end();
  if (spare != spares_.end() && spare->version == slot.record->version && spare->bytes.size() == stored.size()) {
    bytes = std::move(spare->bytes);
  } else {
    bytes = stored;
  }
  if (spare != spares_.end()) spares_.erase(spare);
}

// An import can bring the same version with another value.
void SpareValues::forget(const Slot& slot) {
  if (slot.bytes().size() <= small_value_bytes_max) return;
  std::erase_if(spares_, [&slot](const Spare& spare) { return spare.key == slot.key->text(); });
}

void SpareValues::keep(Workspace& workspace) {
  workspace.for_each_slot([this](Slot& slot) {
    const bool is_large = slot.has_value && slot.record && slot.record->value.bytes.size() > small_value_bytes_max;
    if (is_large && !slot.is_value_replaced) keep(slot);
  });
}

void SpareValues::keep(Slot& slot) {
  std::size_t bytes = slot.record->value.bytes.capacity();
  if (bytes > bytes_max_) return;
  for (const Spare& spare : spares_) bytes += spare.bytes.capacity();
  for (; bytes > bytes_max_ || spares_.size() == spare_values_max; spares_.erase(spares_.begin())) {
    bytes -= spares_.front().bytes.capacity();
  }
  spares_.push_back({slot.key->text(), slot.record->version, std::move(slot.record->value.bytes)});
}

}  // namespace armazem::rocks
