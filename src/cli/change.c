#include "cli/change.h"

#include <ctype.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "cli/terminal/confirm.h"
#include "cli/terminal/table.h"
#include "tessera/base/need.h"
#include "tessera/base/scoped.h"
#include "tessera/base/str.h"
#include "tessera/client/interrupt.h"
#include "tessera/sys/clock.h"

/* After a signal, the request that is under way gets this long to end with a known outcome. */
enum { LAST_REPLY_MS = 2000 };

void change_free(struct change *c)
{
    buf_free(&c->question);
    json_decref(c->things);
    json_decref(c->shown);
    json_decref(c->done);
}

/* --- the selection -------------------------------------------------------------------------- */

/* Names are the text of other people. The caller frees the result. */
__attribute__((format(printf, 1, 0))) static char *format_safely(const char *format, va_list args)
{
    char_auto_t *text = NULL;
    int size = vasprintf(&text, format, args);
    return print_safe(tsr_need(size >= 0 ? text : NULL));
}

void change_add(struct change *c, const char *key, json_t *record, json_t *facts,
                const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char_auto_t *label = format_safely(format, args);
    va_end(args);
    /* A label may have a path, which need not be UTF-8. */
    json_t *thing = json_pack("{s:o,s:O*,s:o*}", "label", json_string_nocheck(label), "record",
                              record, "facts", facts);
    if (json_object_set_new_nocheck(c->things, key, tsr_need(thing)) != 0) {
        tsr_out_of_memory();
    }
}

void change_expect(struct change *c, const char *key, json_t *condition)
{
    json_t *value = condition != NULL ? condition : json_null();
    if (json_object_set_new(json_obj(c->things, key), "condition", value) != 0) {
        tsr_out_of_memory();
    }
}

void change_foresee_refusal(struct change *c, const char *key, const char *why)
{
    if (json_set_str(json_obj(c->things, key), "refusal", why) != 0) {
        tsr_out_of_memory();
    }
}

bool change_has(const struct change *c, const char *key)
{
    const json_t *thing = json_obj(c->things, key);
    return thing != NULL && json_str(thing, "refusal") == NULL;
}

size_t change_count(const struct change *c)
{
    size_t count = 0;
    for (void *at = json_object_iter(c->things); at != NULL;
         at = json_object_iter_next(c->things, at)) {
        count += change_has(c, json_object_iter_key(at));
    }
    return count;
}

json_t *change_records(const struct change *c)
{
    json_t *records = tsr_need(json_object()), *thing;
    const char *key;
    json_object_foreach(c->things, key, thing)
    {
        if (change_has(c, key)) {
            (void)json_object_set(records, key, json_object_get(thing, "record"));
        }
    }
    return records;
}

static int select_things(struct change *c)
{
    json_decref(c->things);
    c->things = tsr_need(json_object());
    return c->verb->select(c);
}

static void leave_out(struct change *c, const json_t *thing, const char *tense, const char *why)
{
    (void)fflush(stdout);
    (void)fprintf(stderr, "tessera: %s %s %s: %s\n", json_str(thing, "label"), tense, c->verb->done,
                  why);
    c->refused = CLI_REFUSED;
}

static void drop_foreseen_refusals(struct change *c)
{
    const char *key;
    json_t *thing;
    void *next;
    json_object_foreach_safe(c->things, next, key, thing)
    {
        if (!change_has(c, key)) {
            leave_out(c, thing, c->dry_run ? "would not be" : "cannot be",
                      json_str(thing, "refusal"));
            (void)json_object_del(c->things, key);
        }
    }
}

/* NULL: the yes for @shown covers @now. */
static const char *why_not_covered(const json_t *shown, const json_t *now)
{
    if (now == NULL) {
        return "it is gone, or does not match any more";
    }
    if (json_str(now, "refusal") != NULL) {
        return json_str(now, "refusal");
    }
    const json_t *before = json_object_get(shown, "facts"), *after = json_object_get(now, "facts");
    return before == after || json_equal(before, after)
               ? NULL
               : "something has changed since the question. Run the command again to see it";
}

static int select_again(struct change *c)
{
    json_auto_t *both = tsr_need(json_object());
    const char *key;
    json_t *shown;
    c->shown = json_incref(c->things);
    int rv = select_things(c);
    if (rv != CLI_OK) {
        return rv;
    }
    json_object_foreach(c->shown, key, shown)
    {
        const char *why = why_not_covered(shown, json_obj(c->things, key));
        if (why != NULL) {
            leave_out(c, shown, "was not", why);
        } else if (json_object_set_nocheck(both, key, json_obj(c->things, key)) != 0) {
            tsr_out_of_memory();
        }
    }
    json_decref(c->things);
    c->things = json_incref(both);
    return CLI_OK;
}

/* --- the question --------------------------------------------------------------------------- */

void change_question(struct change *c, enum change_consent consent, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    char_auto_t *line = format_safely(format, args);
    va_end(args);
    if (buf_printf(&c->question, "%s\n", line) != 0) {
        tsr_out_of_memory();
    }
    c->consent = consent > c->consent ? consent : c->consent;
}

bool change_has_person(const struct change *c)
{
    return !c->yes && !c->dry_run && isatty(STDIN_FILENO) == 1;
}

FILE *change_preview(const struct cli *cli)
{
    return cli->json ? stderr : stdout;
}

static bool asks(const struct change *c)
{
    return c->consent != CHANGE_UNASKED && change_has_person(c);
}

int change_ask(struct change *c)
{
    bool lacks_yes = c->consent == CHANGE_NEEDS_YES && !c->yes && !c->dry_run;
    if (!asks(c) && !lacks_yes) {
        return CLI_OK;
    }
    (void)fflush(stdout);
    (void)fputs(c->question.size > 0 ? c->question.data : "", stderr);
    if (!asks(c)) {
        (void)fputs("tessera: this is not a terminal: add --yes to skip the confirmation\n",
                    stderr);
        return CLI_USAGE;
    }
    if (c->prompt != NULL ? confirm_by_word(c->prompt) : confirm_go_on()) {
        return CLI_OK;
    }
    /* Whoever makes a provisional selection has done something for it, and says what. */
    (void)fputs(c->provisional ? "" : "Nothing was changed.\n", stderr);
    return CLI_REFUSED;
}

int change_agree(struct change *c)
{
    int rv = select_things(c);
    if (rv != CLI_OK) {
        return rv;
    }
    drop_foreseen_refusals(c);
    if (c->verb->show != NULL) {
        c->verb->show(c);
    }
    bool any = change_count(c) > 0;
    if (any && (rv = change_ask(c)) != CLI_OK) {
        return rv;
    }
    return (any && asks(c)) || c->provisional ? select_again(c) : CLI_OK;
}

/* --- acting --------------------------------------------------------------------------------- */

static bool stops_waiting(void *arg)
{
    uint64_t *since_ms = arg;
    if (interrupt_came() && *since_ms == 0) {
        *since_ms = clock_now_ms();
    }
    return *since_ms != 0 && clock_now_ms() - *since_ms >= LAST_REPLY_MS;
}

static void tell_interruption(const struct change *c, size_t untried)
{
    if (c->verb->several) {
        (void)fprintf(stderr, "tessera: interrupted: %zu %s, and %zu not tried\n",
                      json_array_size(c->done), c->verb->done, untried);
    } else if (json_array_size(c->done) > 0) {
        (void)fprintf(stderr, "tessera: interrupted, but %s was %s\n", c->subject.label,
                      c->subject.done);
    }
}

static void finish(struct change *c)
{
    if (c->verb->finish != NULL) {
        c->verb->finish(c);
    }
    (void)fflush(stdout);
}

static int act_on_each(struct change *c)
{
    struct connection *conn = &c->cli->conn;
    uint64_t interrupted_ms = 0;
    size_t untried = json_object_size(c->things);
    int first = c->refused;
    interrupt_hold();
    conn->look = stops_waiting;
    conn->look_arg = &interrupted_ms;
    for (void *at = json_object_iter(c->things); at != NULL && !interrupt_came();
         at = json_object_iter_next(c->things, at), untried--) {
        const json_t *thing = json_object_iter_value(at);
        json_t *record = json_object_get(thing, "record");
        c->subject =
            (struct outcome_subject){json_str(thing, "label"), c->verb->done, c->verb->several};
        c->condition = json_obj(thing, "condition");
        int rv = c->verb->act(c, record);
        if (rv == CLI_OK) {
            (void)json_array_append(c->done, record != NULL ? record : json_null());
        }
        first = first == CLI_OK ? rv : first;
        (void)fflush(stdout);
    }
    conn->look = NULL;
    finish(c);
    if (interrupt_came()) {
        tell_interruption(c, untried);
    }
    interrupt_release();
    return first;
}

int change_run(struct change *c)
{
    c->done = tsr_need(json_array());
    int rv = change_agree(c);
    if (rv != CLI_OK) {
        return rv;
    }
    if (c->dry_run) {
        (void)fputs("Nothing was changed, because of --dry-run.\n", change_preview(c->cli));
        finish(c);
        return c->refused;
    }
    return act_on_each(c);
}

int change_try(struct change *c, const char *method, const char *path, const json_t *body,
               json_t **out)
{
    struct connection *conn = &c->cli->conn;
    conn->condition = c->condition;
    int status = connection_try_checked(conn, method, path, body, out);
    conn->condition = NULL;
    if (status >= 200 && status < 300) {
        c->condition = NULL;
    }
    return status;
}

int change_call(struct change *c, const char *method, const char *path, const json_t *body,
                json_t **out)
{
    json_auto_t *answer = NULL;
    int status = change_try(c, method, path, body, &answer);
    return outcome_of_reply(c->cli, &c->subject, status, answer, out);
}

void change_tell(const struct cli *cli, const struct outcome_subject *subject)
{
    if (!cli->json && !cli->quiet) {
        (void)printf("%c%s was %s.\n", toupper((unsigned char)subject->label[0]),
                     subject->label + 1, subject->done);
    }
}

/* --- a change of one request ---------------------------------------------------------------- */

struct sending {
    const struct change_request *request;
    json_t **out;
    bool tells;
};

static int select_operand(struct change *c)
{
    const struct change_request *r = ((const struct sending *)c->arg)->request;
    change_add(c, "", NULL, NULL, "%s%s%s", r->kind, r->name != NULL ? " " : "",
               r->name != NULL ? r->name : "");
    return CLI_OK;
}

static int send_request(struct change *c, json_t *record)
{
    const struct sending *s = c->arg;
    (void)record;
    int rv = change_call(c, s->request->method, s->request->path, s->request->body, s->out);
    if (rv == CLI_OK && s->tells) {
        change_tell(c->cli, &c->subject);
    }
    return rv;
}

static int run_request(struct cli *cli, struct sending *s)
{
    const struct change_verb verb = {
        .done = s->request->done, .select = select_operand, .act = send_request};
    change_auto_t c = {.cli = cli, .verb = &verb, .arg = s};
    return change_run(&c);
}

int change_send(struct cli *cli, const struct change_request *request, json_t **out)
{
    return run_request(cli, &(struct sending){.request = request, .out = out});
}

int change_send_and_tell(struct cli *cli, const struct change_request *request)
{
    return run_request(cli, &(struct sending){.request = request, .tells = true});
}
