/* The list of a trash, with as many entries as a terabyte has chunks, and the names of its files.
 */
#include "chunk/file_list.h"
#include "test.h"

enum { MANY = 250000, PAGE = 1000 };

static struct file_list_item item_of(unsigned n)
{
    struct file_list_item item = {.kind = n % 2, .number = n * INT64_C(7919) % MANY, .bytes = 4096};
    digest_of(DIGEST_SHA256, &n, sizeof n, item.id.bytes);
    return item;
}

static size_t count_due(struct file_list *s, int64_t now_s)
{
    struct chunk_trash_entry after = {0};
    struct buf page = {0};
    size_t count = 0;
    do {
        buf_clear(&page);
        file_list_due(s, &after, (struct trash_time){now_s, INT64_MAX}, PAGE, &page);
        for (size_t at = 0; at < page.size; at += sizeof after, count++) {
            const struct chunk_trash_entry *next = (const void *)(page.data + at);
            check(file_list_entry_order(&after, next) < 0);
            after = *next;
        }
    } while (page.size > 0);
    buf_free(&page);
    return count;
}

static void a_large_trash_is_listed_and_emptied_in_order(void **state)
{
    (void)state;
    struct file_list s;
    struct buf all = {0};
    struct file_list_item first, marked = item_of(0);
    file_list_init(&s);
    for (unsigned n = 0; n < MANY; n++) {
        struct file_list_item item = item_of(n);
        file_list_add(&s, &item);
        check_ok(buf_append(&all, &item, sizeof item));
    }
    file_list_mark(&s, &(struct chunk_trash_entry){marked.kind, marked.id}, true);
    check(file_list_replace(&s, &all));
    check_int(s.bytes, INT64_C(4096) * MANY);
    check_int(count_due(&s, MANY / 2 - 1), MANY / 2);
    for (int64_t due = 1; due <= MANY; due++) {
        check(file_list_first(&s, &first));
        check_int(first.number, due % MANY);
        file_list_remove(&s, &first);
    }
    check(!file_list_first(&s, &first) && s.bytes == 0 && s.count == 0);
    buf_free(&all);
    file_list_free(&s);
}

static void only_our_own_names_are_taken(void **state)
{
    static const char *const ends[] = {"",         ".c",
                                       ".c.1",     ".x.1.2",
                                       ".c.-1.2",  ".c.01.2",
                                       ".c.1.2~",  ".c.1.99999999999",
                                       ".c.1.2.3", ".c.99999999999999999999.2"};
    char name[FILE_LIST_NAME];
    struct file_list_item item = item_of(3), got;
    (void)state;
    file_list_name(FILE_LIST_TRASH, &item, name);
    check(file_list_parse(FILE_LIST_TRASH, name, &got));
    check(chunk_id_equal(&got.id, &item.id) && got.kind == item.kind);
    check(got.number == item.number && got.bytes == item.bytes);
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        snprintf(name + 64, sizeof name - 64, "%s", ends[i]);
        check(!file_list_parse(FILE_LIST_TRASH, name, &got));
    }
}

TEST_MAIN(cmocka_unit_test(a_large_trash_is_listed_and_emptied_in_order),
          cmocka_unit_test(only_our_own_names_are_taken))
