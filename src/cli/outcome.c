#include "cli/outcome.h"

#include "tessera/base/need.h"
#include "tessera/base/redact.h"
#include "tessera/client/interrupt.h"

/* Whether the host may have executed the request. A host that answers 503 says so in its own words,
 * but a proxy before it cannot know. */
static bool is_unknown(int status, const json_t *answer)
{
    if (status < 0) {
        return status != TSR_ECONNECT && status != TSR_EUNAUTHORIZED && status != TSR_EINVAL;
    }
    bool explained = json_str(json_obj(answer, "error"), "message") != NULL;
    return status >= 500 && status != 501 && !(status == 503 && explained);
}

/* The words that come before the cause. A new reference. */
static json_t *lead_of(const struct outcome_subject *s, int status, const json_t *answer)
{
    if (s != NULL && is_unknown(status, answer)) {
        return json_sprintf("it is unknown whether %s was %s: ", s->label, s->done);
    }
    if (s == NULL || !s->among_others) {
        return json_string("");
    }
    return status == 503 ? json_sprintf("%s: ", s->label)
                         : json_sprintf("%s was not %s: ", s->label, s->done);
}

int outcome_tell_failure(const struct cli *cli, const struct outcome_subject *subject, int status,
                         const json_t *answer)
{
    json_auto_t *words = lead_of(subject, status, answer);
    const char *lead = words != NULL ? json_string_value(words) : "";
    if (status < 0) {
        char url[sizeof(cli->conn.base)];
        (void)fprintf(stderr, "tessera: %s%s: %s\n", lead,
                      cli->conn.socket != NULL ? cli->conn.socket
                                               : redact_url(cli->conn.base, url, sizeof(url)),
                      interrupt_came() ? "the command was interrupted before the reply"
                                       : connection_trouble(&cli->conn, status, answer));
        return CLI_UNAVAILABLE;
    }
    if (lead[0] == '\0') {
        return cli_fail(status, answer);
    }
    const json_t *error = json_obj(answer, "error");
    json_auto_t *led = tsr_need(json_pack("{s:{s:s+,s:s*}}", "error", "message", lead,
                                          json_str_or(error, "message", "the reply names no cause"),
                                          "reason", json_str(error, "reason")));
    return cli_fail(status, led);
}

int outcome_of_reply(const struct cli *cli, const struct outcome_subject *subject, int status,
                     json_t *answer, json_t **out)
{
    if (status < 0 || status >= 300) {
        return outcome_tell_failure(cli, subject, status, answer);
    }
    if (out != NULL) {
        *out = json_incref(answer);
    }
    return CLI_OK;
}

int outcome_call(struct cli *cli, const struct outcome_subject *subject, const char *method,
                 const char *path, const json_t *body, json_t **out)
{
    json_auto_t *answer = NULL;
    int status = connection_try_checked(&cli->conn, method, path, body, &answer);
    return outcome_of_reply(cli, subject, status, answer, out);
}
