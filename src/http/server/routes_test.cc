// The table of routes: no row is missing, and none lets a client at data without a permission.
#include "http/server/routes.h"

#include <gtest/gtest.h>

#include <set>
#include <string>

#include "http/handlers/request_fixture.h"
#include "support/temp_dir.h"

namespace armazem::http {
namespace {

constexpr std::string_view some_version = "019b0000-0000-7000-8000-000000000001";

template <class Visit>
void for_each_action(Visit visit) {
  for (const RouteRow& row : route_table) {
    for (const Method method : {Method::get, Method::head, Method::put, Method::post, Method::remove}) {
      SCOPED_TRACE(std::string(to_string(method)) + " " + std::string(row.path));
      if (const Action* action = row.action(method)) visit(row, method, *action);
    }
  }
}

TEST(RouteTable, EachRouteHasItsRowAndItsPath) {
  for (std::size_t i = 0; i < route_count; ++i) {
    const auto route = static_cast<Route>(i);
    EXPECT_EQ(row_of(route).route, route) << i;
    EXPECT_EQ(route_of(to_string(route)), route) << i;
    EXPECT_NE(allowed_methods(route), "OPTIONS") << i;
  }
  EXPECT_EQ(to_string(Route::store_key), "/store/{key}");
  EXPECT_EQ(to_string(Route::console), "/");
  EXPECT_EQ(to_string(Route::other), "other");
}

TEST(RouteTable, AllButPagesAndHealthNeedAKeyAndNameAPermission) {
  const std::set open{Route::access,     Route::health_live, Route::health_ready, Route::openapi,
                      Route::swagger_ui, Route::console,     Route::other};
  for_each_action([&](const RouteRow& row, Method, const Action& action) {
    if (open.contains(row.route)) {
      EXPECT_NE(row.part, Part::store);
      EXPECT_TRUE(action.admit == nullptr);
      return;
    }
    EXPECT_EQ(row.key, KeyNeed::always);
    ASSERT_TRUE(action.permission.has_value());
    // tests/api/http/test_rights.py has the checks that these two handlers make.
    EXPECT_EQ(action.permission->in_handler,
              row.route == Route::batch || row.route == Route::watch || row.path.starts_with("/queues/"));
  });
}

class RoutePermissionTest : public RequestTest {
 protected:
  // What the router says to a key that has only this right.
  std::string slug_with(Right right, Method method, const std::string& target) {
    const NewKey made = new_key({*Scope::make({right}, "")}, 0);
    const std::string path = directory_.sub("keys");
    EXPECT_TRUE(write_key_file(path, {made.key}).has_value());
    const auto ring = KeyRing::open(path);
    armazem::Access access(ring->get(), {}, time_);
    router_.access = &access;
    const auto admitted = admit(to_string(method), target, "Authorization: Bearer " + made.text + "\r\n");
    router_.access = nullptr;
    return std::string(admitted->slug());
  }

  test::TempDir directory_;
};

TEST_F(RoutePermissionTest, OnlyTheRightOfTheRowIsAdmitted) {
  for_each_action([&](const RouteRow& row, Method method, const Action& action) {
    if (!action.permission || action.permission->in_handler) return;
    std::string target(row.path);
    if (row.route == Route::store && method != Method::put) target = "/store?prefix=k";
    if (row.route == Route::store_key) target = "/store/k";
    if (row.route == Route::operation) target = "/operations/" + std::string(some_version) + "?key=k";
    for (const Right right : all_rights) {
      EXPECT_EQ(slug_with(right, method, target), right == action.permission->right ? "admitted" : "forbidden")
          << armazem::to_string(right);
    }
  });
}

}  // namespace
}  // namespace armazem::http
