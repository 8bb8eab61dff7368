#include "archive/publish.h"

#include <string_view>

namespace armazem::archive {

std::unexpected<Error> replaced_at(std::uint64_t number) {
  return fail(ErrorCode::precondition, "another server, or a later state of this data directory, has written object " +
                                           object_name(number) + " of the archive");
}

Result<void> publish(Bucket& bucket, const SealedObject& object) {
  const std::uint64_t number = object.head.number;
  const Result<bool> created = bucket.create(number, object.bytes);
  if (!created) return fail(created.error());
  if (*created) return {};
  const auto stored = bucket.read(number, Bucket::whole);
  if (!stored && stored.error().code != ErrorCode::data_damaged) return fail(stored.error());
  if (stored && !*stored) return bad_object(number, "exists, but cannot be read");
  const std::string_view bytes = stored ? std::string_view(**stored) : "";
  if (bytes == object.bytes) return {};  // The answer to an earlier try was lost.
  const Result<ObjectHead> rival = verify_object(number, bytes);
  if (rival && rival->chain != object.head.chain && number > 1) return bad_object(number, "is of another store");
  if (rival || means_replaced(rival.error())) return replaced_at(number);
  const auto later = bucket.first_after(number);
  if (!later) return fail(later.error());
  if (*later) return replaced_at(**later);
  return bucket.replace(number, object.bytes);
}

Result<void> probe(Bucket& bucket, const SealedObject& object) {
  const std::uint64_t number = object.head.number;
  const Result<bool> created_again = bucket.create(number, object.bytes);
  if (!created_again) return fail(created_again.error());
  if (*created_again) {
    return fail(ErrorCode::invalid_argument,
                "the storage ignores If-None-Match, so two servers could overwrite each other's objects. Use other "
                "storage, or add exclusive=no to the URL and never start a second server");
  }
  const auto listed = bucket.first_after(number - 1);
  const auto later = bucket.first_after(number);
  if (!listed || !later) return fail(listed ? later.error() : listed.error());
  if (*listed == number) return {};
  return fail(ErrorCode::invalid_argument, "the storage does not list its objects correctly. Use other storage");
}

}  // namespace armazem::archive
