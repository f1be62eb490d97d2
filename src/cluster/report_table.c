#include "cluster/report_table.h"

#include <stdio.h>
#include <string.h>

#include "tessera/base/assert.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

/* A host's clocks differ in each report. Only the leader compares them, and the other hosts merely
 * show them. So they are passed on less often in a larger cluster: each answer has those of about
 * four hosts. Each host has two rows. */
enum { CLOCKS_MS_PER_ROW = 60, CLOCKS_ALWAYS_ROWS = 8 };

static bool is_clock(const char *field)
{
    return strcmp(field, "wall_us") == 0 || strcmp(field, "times") == 0;
}

/* Takes the reference to @value. A field that got lost here would never be sent again. */
static void put(json_t *object, const char *key, json_t *value)
{
    if (json_object_set_new(object, key, value) != 0) {
        tsr_out_of_memory();
    }
}

/* A report's row is named by its host's id, and an element of `hosts` by this. */
static const char *host_row_name(size_t index, char out[24])
{
    (void)snprintf(out, 24, "h%zu", index);
    return out;
}

/* --- the leader ----------------------------------------------------------------------------- */

void report_table_clear(struct report_table *t)
{
    for (size_t i = 0; i < t->count; i++) {
        json_decref(t->rows[i].fields);
        json_decref(t->rows[i].versions);
    }
    t->count = 0;
}

/* Removes the table from @answer, and returns its rows by name. */
static json_t *take_rows(json_t *answer)
{
    json_t *rows = tsr_need(json_copy(json_obj(answer, "reports"))), *host;
    char name[24];
    size_t i;
    json_array_foreach(json_arr(answer, "hosts"), i, host)
    {
        put(rows, host_row_name(i, name), json_incref(host));
    }
    (void)json_object_del(answer, "hosts");
    (void)json_object_del(answer, "reports");
    return rows;
}

static bool has_same_rows(const struct report_table *t, const json_t *rows)
{
    for (size_t i = 0; i < t->count; i++) {
        if (json_object_get(rows, t->rows[i].name) == NULL) {
            return false;
        }
    }
    return t->count == json_object_size(rows);
}

static void replace_row(struct report_row *row, const json_t *fields, int64_t version)
{
    json_decref(row->fields);
    json_decref(row->versions);
    row->fields = tsr_need(json_deep_copy(fields));
    row->versions = tsr_need(json_object());
    row->whole_version = version;
}

static void replace_rows(struct report_table *t, json_t *rows)
{
    const char *name;
    json_t *fields;
    report_table_clear(t);
    t->first_version = t->version;
    json_object_foreach(rows, name, fields)
    {
        tsr_assert(t->count < array_len(t->rows));
        struct report_row *row = &t->rows[t->count++];
        *row = (struct report_row){0};
        (void)str_copy(row->name, sizeof(row->name), name);
        replace_row(row, fields, t->version);
    }
}

static void update_row(const struct report_table *t, struct report_row *row, json_t *fields,
                       uint64_t now_ms)
{
    bool clocks_due =
        t->count <= CLOCKS_ALWAYS_ROWS || now_ms - row->clocks_ms >= t->count * CLOCKS_MS_PER_ROW;
    const char *key;
    json_t *value;
    row->clocks_ms = clocks_due ? now_ms : row->clocks_ms;
    json_object_foreach(fields, key, value)
    {
        const json_t *old = json_object_get(row->fields, key);
        if (old == NULL || (!json_equal(old, value) && (clocks_due || !is_clock(key)))) {
            put(row->fields, key, json_deep_copy(value));
            put(row->versions, key, json_integer(t->version));
        }
    }
    if (json_object_size(row->fields) > json_object_size(fields)) {
        replace_row(row, fields, t->version);
    }
}

static void put_changes(const struct report_row *row, int64_t since, json_t *changes)
{
    json_auto_t *fields = tsr_need(json_object());
    const char *key;
    json_t *version;
    json_object_foreach(row->versions, key, version)
    {
        if (json_integer_value(version) > since) {
            put(fields, key, json_incref(json_object_get(row->fields, key)));
        }
    }
    if (json_object_size(fields) > 0) {
        put(changes, row->name, json_incref(fields));
    }
}

void report_table_encode(struct report_table *t, const json_t *known, uint64_t now_ms,
                         json_t *answer)
{
    json_auto_t *rows = take_rows(answer);
    t->version++;
    if (!has_same_rows(t, rows)) {
        replace_rows(t, rows);
    }
    int64_t since = json_int(known, "version", 0);
    if (json_int(known, "id", 0) != t->id || since < t->first_version || since >= t->version) {
        since = 0;
    }
    json_t *whole = tsr_need(json_object()), *changes = tsr_need(json_object());
    for (struct report_row *row = t->rows; row < t->rows + t->count; row++) {
        update_row(t, row, json_object_get(rows, row->name), now_ms);
        if (row->whole_version > since) {
            put(whole, row->name, json_copy(row->fields));
        } else {
            put_changes(row, since, changes);
        }
    }
    put(answer, "table",
        json_pack("{s:I,s:I,s:I,s:o,s:o}", "id", (json_int_t)t->id, "version",
                  (json_int_t)t->version, "since", (json_int_t)since, "rows", whole, "changes",
                  changes));
}

/* --- a receiver ----------------------------------------------------------------------------- */

json_t *report_table_known(const struct report_table_copy *copy)
{
    return json_pack("{s:I,s:I}", "id", (json_int_t)copy->id, "version", (json_int_t)copy->version);
}

void report_table_forget(struct report_table_copy *copy)
{
    json_decref(copy->rows);
    *copy = (struct report_table_copy){0};
}

static bool apply(struct report_table_copy *copy, const json_t *table)
{
    int64_t id = json_int(table, "id", 0), since = json_int(table, "since", -1);
    json_t *changes = json_obj(table, "changes"), *fields;
    const char *name;
    if (since == 0) {
        report_table_forget(copy);
        copy->rows = tsr_need(json_object());
    } else if (id != copy->id || since != copy->version) {
        return false;
    }
    json_object_foreach(changes, name, fields)
    {
        json_auto_t *row = json_copy(json_obj(copy->rows, name));
        if (json_object_update(row, fields) != 0) {
            return false;
        }
        put(copy->rows, name, json_incref(row));
    }
    copy->id = id;
    copy->version = json_int(table, "version", 0);
    return json_object_update(copy->rows, json_obj(table, "rows")) == 0;
}

bool report_table_decode(struct report_table_copy *copy, json_t *answer)
{
    const json_t *table = json_obj(answer, "table");
    if (table == NULL) {
        return true;
    }
    if (!apply(copy, table)) {
        report_table_forget(copy);
        return false;
    }
    json_t *reports = tsr_need(json_copy(copy->rows)), *hosts = tsr_need(json_array()), *host;
    char name[24];
    while ((host = json_obj(reports, host_row_name(json_array_size(hosts), name))) != NULL) {
        if (json_array_append(hosts, host) != 0) {
            tsr_out_of_memory();
        }
        (void)json_object_del(reports, name);
    }
    put(answer, "hosts", hosts);
    put(answer, "reports", reports);
    (void)json_object_del(answer, "table");
    return true;
}
