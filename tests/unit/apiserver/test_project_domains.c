/* [[project]] domains of cluster.toml: which service may have which domain. */
#include "tests/unit/apiserver/world.h"

#include "orca-apiserver/access/domains.h"

static char *shops[] = {TEXT("shop.example.com"), TEXT("*.shop.example.com"), TEXT("bücher.example")};

/* "": allowed. */
static const char *refused(const char *project, const char *domain) {
  static char why[API_DOMAIN_WHY];
  Model__ProjectDecl shop = MODEL__PROJECT_DECL__INIT, blog = MODEL__PROJECT_DECL__INIT, *projects[] = {&shop, &blog};
  Model__ClusterSpec cluster = MODEL__CLUSTER_SPEC__INIT;
  Model__ServiceSpec spec = MODEL__SERVICE_SPEC__INIT;
  char *domains[] = {(char *)(uintptr_t)domain};
  shop.name = TEXT("shop");
  shop.domains = shops;
  shop.n_domains = sizeof shops / sizeof *shops;
  blog.name = TEXT("blog"); /* without a list */
  cluster.projects = projects;
  cluster.n_projects = 2;
  cluster.domain = TEXT("example.com");
  spec.project = (char *)(uintptr_t)project;
  spec.domains = domains;
  spec.n_domains = 1;
  const struct api_cache cache = {0}; /* without previews */
  why[0] = 0;
  assert_true(api_domains_are_allowed(&cache, NULL, &spec, why));
  bool allowed = api_domains_are_allowed(&cache, &cluster, &spec, why);
  assert_int_equal(allowed, !why[0]);
  return why;
}

static void a_project_has_what_its_list_has(void **state) {
  (void)state;
  assert_string_equal(refused("shop", "shop.example.com"), "");
  assert_string_equal(refused("shop", "www.shop.example.com"), "");
  assert_string_equal(refused("shop", "xn--bcher-kva.example"), "");
  assert_string_equal(refused("shop", "example.com"), "example.com is not an allowed domain for [[project]] shop in cluster.toml");
}

static void others_have_the_rest(void **state) {
  (void)state;
  assert_string_equal(refused("blog", "example.com"), "");
  assert_string_equal(refused("wiki", "wiki.example.com"), "");
  assert_string_equal(refused("blog", "www.shop.example.com"), "www.shop.example.com is reserved for project shop by [[project]] in cluster.toml");
  assert_string_equal(refused("wiki", "shop.example.com"), "shop.example.com is reserved for project shop by [[project]] in cluster.toml");
}

static void the_api_has_its_own_domain(void **state) {
  (void)state;
  assert_string_equal(refused("wiki", "orca.example.com"),
                      "orca.example.com is reserved for the API by [cluster] domain in cluster.toml: choose another domain");
  assert_string_equal(refused("wiki", "*.example.com"), "");
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(a_project_has_what_its_list_has), cmocka_unit_test(others_have_the_rest),
                                     cmocka_unit_test(the_api_has_its_own_domain)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
