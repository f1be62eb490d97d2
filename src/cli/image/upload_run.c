#include "cli/image/upload_run.h"

#include "cli/image/fields.h"
#include "cli/image/unfinished.h"
#include "cli/outcome.h"
#include "client/transfer/abandoned.h"
#include "client/transfer/refusal.h"
#include "tessera/base/need.h"
#include "tessera/base/str.h"

static int log_in(struct cli *cli, struct upload_run *run, json_t *fields)
{
    int rv = cli_connect_image(cli);
    if (rv != CLI_OK || (rv = fields_resolve(cli, fields)) != CLI_OK) {
        return rv;
    }
    const char *own = json_str_or(json_obj(cli->conn.login, "project"), "id", "");
    (void)str_copy(run->owner, sizeof(run->owner), json_str_or(fields, "owner", own));
    run->connected = true;
    return CLI_OK;
}

int upload_run_connect(struct cli *cli, struct upload_run *run, json_t *fields)
{
    if (!run->connected) {
        return log_in(cli, run, fields);
    }
    if (json_str(fields, "owner") != NULL) {
        (void)json_set_str(fields, "owner", run->owner);
    }
    return CLI_OK;
}

/* Returns the status of a refusal of the images, or 0. A proxy may refuse the question itself,
 * which says nothing about the upload. */
static int ask(struct cli *cli, json_t *body, json_t *sizes, json_t **answer_out)
{
    json_auto_t *question = tsr_need(json_pack("{s:O, s:O}", "image", body, "sizes", sizes));
    int status = connection_try_with(&cli->conn, RETRY_NEVER, "POST", "/v1/uploads/check", question,
                                     answer_out);
    bool explained = json_str(json_obj(*answer_out, "error"), "message") != NULL;
    return explained && (status == 400 || status == 403 || status == 413) ? status : 0;
}

int upload_run_check(struct cli *cli, const struct upload_run *run, json_t *body, json_t *sizes)
{
    json_auto_t *answer = NULL;
    int status = ask(cli, body, sizes, &answer);
    /* What an earlier run has begun counts against the quota already. Whether this run continues it
     * is known only after the hashing. */
    if (status == 0 ||
        (status == 413 && unfinished_may_exist(cli, run->owner, json_str_or(body, "name", "")))) {
        return CLI_OK;
    }
    return cli_exit_code(upload_refused(status, answer));
}

int upload_run_check_export(struct cli *cli, json_t *body, json_t *missing, size_t disks)
{
    json_auto_t *answer = NULL;
    int status = ask(cli, body, missing, &answer);
    if (status != 413 || disks == 1) {
        return status == 0 ? CLI_OK : cli_exit_code(upload_refused(status, answer));
    }
    int rv = cli_fail(status, answer);
    (void)fprintf(stderr,
                  "tessera: the export needs %zu images, one for each disk. An administrator can "
                  "raise the limit, and --disk takes a single disk\n",
                  disks);
    return rv;
}

bool upload_run_forbids(struct cli *cli, json_t *body)
{
    json_auto_t *answer = NULL, *none = tsr_need(json_array());
    return ask(cli, body, none, &answer) == 403;
}

/* The image of a killed run may be the one that the quota has no room for. */
int upload_run_create(struct cli *cli, const json_t *body, char *id, size_t id_size)
{
    static const struct outcome_subject subject = {.label = "the request", .done = "executed"};
    json_auto_t *image = NULL;
    int status = connection_try(&cli->conn, "POST", "/v2/images", body, &image);
    if (status == 413 && abandoned_cancel(&cli->conn, body, NULL)) {
        json_decref(image);
        image = NULL;
        status = connection_try(&cli->conn, "POST", "/v2/images", body, &image);
    }
    (void)str_copy(id, id_size, json_str_or(image, "id", ""));
    return outcome_of_reply(cli, &subject, status, image, NULL);
}
