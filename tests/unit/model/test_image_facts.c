/* Which changes of an image end a condition. */
#include "test.h"

#include "tessera/base/assert.h"
#include "tessera/model/image_facts.h"

static const char *const facts[] = {"name",
                                    "owner",
                                    "visibility",
                                    "os_hidden",
                                    "protected",
                                    "status",
                                    "size",
                                    "min_ram",
                                    "disk_format",
                                    "build",
                                    "os_glance_version_state"};
static const char *const others[] = {"updated_at", "stores", "direct_url",
                                     "os_glance_importing_to_stores"};

static unsigned draw(unsigned *seed, size_t count)
{
    return (unsigned)rand_r(seed) % (unsigned)count;
}

/* Each key has one of three values, of which the first is null or absent. */
static void set_value(json_t *image, const char *key, unsigned value, unsigned *seed)
{
    if (value == 0 && draw(seed, 2) == 0) {
        (void)json_object_del(image, key);
    } else {
        check_int(json_object_set_new(image, key, value == 0 ? json_null() : json_integer(value)),
                  0);
    }
}

static void a_condition_holds_exactly_while_its_facts_do(void **state)
{
    (void)state;
    for (unsigned round = 1; round <= 2000; round++) {
        unsigned seed = round, values[array_len(facts)];
        json_auto_t *before = json_pack("{s:[s,s]}", "tags", "a", "b");
        json_auto_t *after = json_pack("{s:[s,s]}", "tags", "b", "a");
        for (size_t i = 0; i < array_len(facts); i++) {
            values[i] = draw(&seed, 3);
            set_value(before, facts[i], values[i], &seed);
            set_value(after, facts[i], values[i], &seed);
        }
        for (size_t i = 0; i < array_len(others); i++) {
            set_value(after, others[i], draw(&seed, 3), &seed);
        }
        json_auto_t *all = image_facts_condition(before);
        check(image_facts_unmet(all, after) == NULL);
        check(image_facts_unmet(before, after) == NULL);

        size_t changed = draw(&seed, array_len(facts));
        set_value(after, facts[changed], (values[changed] + 1 + draw(&seed, 2)) % 3, &seed);
        json_auto_t *one =
            json_pack("{s:O?}", facts[changed], json_object_get(before, facts[changed]));
        check_str(image_facts_unmet(all, after), IMAGE_EXPECT_ALL);
        check_str(image_facts_unmet(one, after), facts[changed]);
    }
}

static void other_tags_end_a_condition(void **state)
{
    (void)state;
    json_auto_t *image = json_pack("{s:[s]}", "tags", "a");
    const char *const conditions[] = {"{\"tags\":[]}", "{\"tags\":[\"a\",\"b\"]}", "{\"tags\":[1]}",
                                      "{\"tags\":\"a\"}", "{\"tags\":null}"};
    for (size_t i = 0; i < array_len(conditions); i++) {
        json_auto_t *condition = json_parse(conditions[i], strlen(conditions[i]));
        check_str(image_facts_unmet(condition, image), "tags");
    }
}

TEST_MAIN(cmocka_unit_test(a_condition_holds_exactly_while_its_facts_do),
          cmocka_unit_test(other_tags_end_a_condition))
