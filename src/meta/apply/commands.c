/* The table of commands in apply.h, and the questions that it answers. */
#include <string.h>

#include "meta/apply/apply.h"
#include "tessera/base/assert.h"
#include "tessera/meta/kinds.h"

static const struct command_row rows[] = {
#define X(name, fn, routine, revokes) {name, apply_##fn, ROUTINE_##routine, REVOKES_##revokes},
    APPLY_COMMANDS(X)
#undef X
};

const struct command_row *command_find(const char *op)
{
    for (size_t i = 0; op != NULL && i < array_len(rows); i++) {
        if (strcmp(rows[i].op, op) == 0) {
            return &rows[i];
        }
    }
    return NULL;
}

static bool sets_only_reported(const json_t *command)
{
    static const char *const reported[] = {"api_url",      "peer_address", "raft_address", "zone",
                                           "certificates", "left_behind",  "version"};
    const json_t *set = json_obj(command, "set");
    size_t count = 0;
    for (size_t i = 0; i < array_len(reported); i++) {
        count += json_object_get(set, reported[i]) != NULL;
    }
    return count == json_object_size(set);
}

static bool is_routine_entry(const struct command_row *row, const json_t *command)
{
    enum dir_kind kind = dir_kind_find(json_str(command, "kind"));
    if (kind == DIR_ORPHANS && row->fn == apply_dir_put) {
        return strcmp(json_str_or(command, "id", ""), "keep") == 0;
    }
    return dir_kind_row(kind)->routine;
}

static bool is_routine(const json_t *command)
{
    const struct command_row *row = command_find(json_str(command, "op"));
    bool marked = json_bool(command, "routine", false);
    switch (row != NULL ? row->routine : ROUTINE_NEVER) {
    case ROUTINE_NEVER:
        return false;
    case ROUTINE_ALWAYS:
        return true;
    case ROUTINE_IF_MARKED:
        return marked;
    case ROUTINE_IF_REPORTED:
        return sets_only_reported(command);
    case ROUTINE_BY_KIND:
        return marked || is_routine_entry(row, command);
    }
    return false;
}

bool meta_is_routine(const json_t *command)
{
    if (is_routine(command)) {
        return true;
    }
    const json_t *parts = json_arr(command, "commands");
    for (size_t i = 0; i < json_array_size(parts); i++) {
        if (!is_routine(json_array_get(parts, i))) {
            return false;
        }
    }
    return apply_find(json_str(command, "op")) == apply_batch;
}

json_t *meta_mark_routine(json_t *command)
{
    (void)json_object_set_new(command, "routine", json_true());
    return command;
}
