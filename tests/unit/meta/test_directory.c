/* Pages of directory entries by id and by name, in both directions. */
#include "fixture.h"

#include "tessera/meta/directory.h"

/* "a b c": the ids or names on all pages of @limit. */
static const char *pages(struct store *s, const struct meta_dir_order *order, const char *after,
                         size_t limit)
{
    static char out[256];
    char last[64];
    struct meta_view *v = view(s);
    size_t count = limit;
    out[0] = '\0';
    snprintf(last, sizeof(last), "%s", after);
    while (count == limit) {
        json_t *page = NULL, *entry;
        size_t i;
        check_ok(meta_dir_page(v, order, last, limit, &page));
        json_array_foreach(page, i, entry)
        {
            snprintf(last, sizeof(last), "%s",
                     json_str_or(entry, order->by_name ? "name" : "id", ""));
            strcat(strcat(out, out[0] != '\0' ? " " : ""), last);
        }
        count = json_array_size(page);
        json_decref(page);
    }
    meta_view_close(v);
    return out;
}

static void pages_follow_each_other_in_both_directions(void **state)
{
    (void)state;
    static const struct {
        const char *kind, *id, *name;
    } entries[] = {{"scrub", "a1", "z"},      {"scrub", "b1", "y"}, {"scrub", "b2", "x"},
                   {"scrub", "b3", "w"},      {"scrub", "c1", "v"}, {"role", "b9", "x"},
                   {"scrub_order", "b0", "x"}};
    static const struct {
        struct meta_dir_order order;
        const char *after, *want;
    } rows[] = {
        {{DIR_SCRUB, false, "", false}, "", "a1 b1 b2 b3 c1"},
        {{DIR_SCRUB, false, "", true}, "", "c1 b3 b2 b1 a1"},
        {{DIR_SCRUB, false, "b", false}, "", "b1 b2 b3"},
        {{DIR_SCRUB, false, "b", true}, "", "b3 b2 b1"},
        {{DIR_SCRUB, false, "b", false}, "b1", "b2 b3"},
        {{DIR_SCRUB, false, "b", true}, "b3", "b2 b1"},
        {{DIR_SCRUB, false, "b", false}, "b15", "b2 b3"}, /* nothing has this id */
        {{DIR_SCRUB, false, "b", true}, "b25", "b2 b1"},
        {{DIR_SCRUB, false, "b", false}, "a", "b1 b2 b3"}, /* nor is it within the prefix */
        {{DIR_SCRUB, false, "b", true}, "c5", "b3 b2 b1"},
        {{DIR_SCRUB, false, "b", false}, "c", ""},
        {{DIR_SCRUB, false, "b", true}, "a", ""},
        {{DIR_SCRUB, true, "", false}, "", "v w x y z"},
        {{DIR_SCRUB, true, "", true}, "", "z y x w v"},
        {{DIR_SCRUB, true, "", false}, "w", "x y z"},
        {{DIR_SCRUB, true, "", true}, "w", "v"},
        {{DIR_SCRUB_ORDER, false, "", true}, "", "b0"}, /* the last entry of all */
        {{DIR_CACHE, false, "", true}, "", ""},
        {{DIR_USER, false, "", false}, "", ""},
    };
    struct store s;
    store_open(&s);
    for (size_t i = 0; i < array_len(entries); i++) {
        check_ok(run(&s, "{'op':'dir.put','kind':'%s','id':'%s','value':{'name':'%s'}}",
                     entries[i].kind, entries[i].id, entries[i].name));
    }
    for (size_t n = 0; n < array_len(rows); n++) {
        for (size_t limit = 1; limit < 7; limit++) {
            check_str(pages(&s, &rows[n].order, rows[n].after, limit), rows[n].want);
        }
    }
    store_close(&s);
}

/* "a b": what is found when @count entries are looked at in each step. */
static const char *found_in_steps(struct meta_view *v, const char *part, size_t count)
{
    static char out[256];
    char after[META_DIR_ID] = "";
    json_t *found = json_array(), *entry;
    size_t i, steps = 1;
    int rv;
    while ((rv = meta_dir_with_some(v, DIR_SCRUB, part, after, count, found)) == TSR_EAGAIN) {
        check(++steps < 10);
    }
    check_ok(rv);
    check(steps == 5 / count + 1); /* of the five entries */
    out[0] = '\0';
    json_array_foreach(found, i, entry)
    {
        strcat(strcat(out, out[0] != '\0' ? " " : ""), json_str_or(entry, "id", ""));
    }
    json_decref(found);
    return out;
}

static void entries_are_found_in_steps(void **state)
{
    (void)state;
    static const char *const ids[] = {"a", "a1", "b", "c", "d"};
    struct store s;
    store_open(&s);
    for (size_t i = 0; i < array_len(ids); i++) {
        check_ok(run(&s, "{'op':'dir.put','kind':'scrub','id':'%s','value':{'of':'p%u'}}", ids[i],
                     (unsigned)(i % 2)));
    }
    check_ok(run(&s, "{'op':'dir.put','kind':'user','id':'e','value':{'of':'p0'}}"));
    struct meta_view *v = view(&s);
    for (size_t count = 1; count < 7; count++) {
        check_str(found_in_steps(v, "p0", count), "a b d");
        check_str(found_in_steps(v, "p1", count), "a1 c");
        check_str(found_in_steps(v, "p2", count), "");
    }
    meta_view_close(v);
    store_close(&s);
}

/* "x y": the names in domain @domain, in pages of @limit. */
static const char *names_in(struct meta_view *v, const char *domain, size_t limit)
{
    static char out[256];
    char last[64] = "";
    size_t count = limit;
    out[0] = '\0';
    while (count == limit) {
        json_t *page = NULL, *entry;
        size_t i;
        check_ok(meta_dir_in_page(v, DIR_PROJECT, domain, last, limit, &page));
        json_array_foreach(page, i, entry)
        {
            snprintf(last, sizeof(last), "%s", json_str_or(entry, "name", ""));
            strcat(strcat(out, out[0] != '\0' ? " " : ""), last);
        }
        count = json_array_size(page);
        json_decref(page);
    }
    return out;
}

static void pages_of_a_domain_are_in_order_of_name(void **state)
{
    (void)state;
    static const struct {
        const char *id, *domain, *name;
    } entries[] = {{"1", "d1", "z"}, {"2", "d1", "y"}, {"3", "d1", "ya"}, {"4", "d2", "y"}};
    struct store s;
    store_open(&s);
    for (size_t i = 0; i < array_len(entries); i++) {
        check_ok(run(&s,
                     "{'op':'dir.put','kind':'project','id':'%s','value':{'name':'%s',"
                     "'domain_id':'%s'}}",
                     entries[i].id, entries[i].name, entries[i].domain));
    }
    struct meta_view *v = view(&s);
    for (size_t limit = 1; limit < 5; limit++) {
        check_str(names_in(v, "d1", limit), "y ya z");
        check_str(names_in(v, "d2", limit), "y");
        check_str(names_in(v, "d", limit), "");
    }
    meta_view_close(v);
    store_close(&s);
}

static void entries_are_counted_and_found_by_a_text_in_them(void **state)
{
    (void)state;
    static const struct {
        const char *kind, *part;
        size_t found;
    } rows[] = {{"assignment", "p1", 3}, {"assignment", "u2", 4}, {"assignment", "u", 12},
                {"assignment", "p9", 0}, {"scrub", "p1", 0},      {"scrub_order", "p1", 1},
                {"role", "p1", 0}};
    struct store s;
    store_open(&s);
    for (int i = 0; i < 12; i++) {
        check_ok(run(&s,
                     "{'op':'dir.put','kind':'assignment','id':'%02d','value':{'user_id':'u%d',"
                     "'project_id':'p%d'}}",
                     i, i % 3, i % 4));
    }
    check_ok(run(&s, "{'op':'dir.put','kind':'scrub_order','id':'p1','value':{}}"));
    struct meta_view *v = view(&s);
    for (size_t n = 0; n < array_len(rows); n++) {
        json_t *found = NULL;
        check_ok(meta_dir_with(v, dir_kind_find(rows[n].kind), rows[n].part, &found));
        check_int(json_array_size(found), rows[n].found);
        json_decref(found);
    }
    for (size_t max = 0; max < 15; max++) {
        size_t count = 99;
        check_ok(meta_dir_count(v, DIR_ASSIGNMENT, max, &count));
        check_int(count, max < 12 ? max : 12);
    }
    meta_view_close(v);
    store_close(&s);
}

TEST_MAIN(cmocka_unit_test(pages_follow_each_other_in_both_directions),
          cmocka_unit_test(entries_are_found_in_steps),
          cmocka_unit_test(pages_of_a_domain_are_in_order_of_name),
          cmocka_unit_test(entries_are_counted_and_found_by_a_text_in_them))
