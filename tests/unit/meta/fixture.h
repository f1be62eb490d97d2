/* A store for the tests of meta: commands given as text, one entry each, times and ids counted. */
#ifndef TEST_META_FIXTURE_H
#define TEST_META_FIXTURE_H

#include "test.h"

#include <stdlib.h>

#include "tessera/meta.h"

struct store {
    struct kv *kv;
    struct meta *m;
    uint64_t index, next_id;
    int64_t now;
    json_t *result; /* of the last command */
    bool duplicate;
};

void store_open_kv(struct store *s, struct kv *kv);
void store_open(struct store *s);
void store_open_lmdb(struct store *s, const char *dir);
void store_close(struct store *s);
void store_command_id(uint64_t n, uint8_t id[COMMAND_ID_SIZE]);

/* Apply one entry with one command of that id; what apply itself returns. *code: the outcome. */
int store_apply(struct store *s, uint64_t id, const char *text, int *code);

/* ' stands for ". */
char *store_text(const char *fmt, va_list args);

/* Run one command; its outcome's code. */
__attribute__((format(printf, 2, 3))) int run(struct store *s, const char *fmt, ...);
const char *message(const struct store *s);

/* "00000000-0000-4000-8000-00000000002a" for 42; valid until the eighth next call. */
const char *uuid(unsigned n);
struct meta_view *view(struct store *s);

/* The image as it is stored; NULL if there is none. */
json_t *image(struct store *s, const char *id);
void check_field(struct store *s, const char *id, const char *field, const char *want_json);
struct fsm_point point(struct store *s);

#define MANIFEST_A "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
#define MANIFEST_B "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

void add_hosts(struct store *s, int n);
void create(struct store *s, const char *id);

#endif
