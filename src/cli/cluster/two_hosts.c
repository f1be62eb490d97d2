#include "cli/cluster/two_hosts.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/change.h"
#include "cli/cluster/commands.h"
#include "tessera/base/assert.h"
#include "tessera/base/str.h"

enum { RESTART_WAIT_MS = 60000, POLL_MS = 100 };

/* --- tessera cluster takeover --------------------------------------------------------------- */

static void print_lacking(const json_t *plan)
{
    char images[COUNT_TEXT];
    const json_t *ids = json_arr(plan, "lacking_images");
    int64_t count = json_int(plan, "images_lacking", 0);
    int64_t unchecked = json_int(plan, "images_unchecked", 0);
    if (unchecked > 0) {
        (void)printf(
            "The data of %s is recorded on this host, but the disk has not confirmed it in time.\n",
            str_count(images, unchecked, "image"));
    } else if (count == 0) {
        (void)printf("This host has a replica of every image that it knows.\n");
    }
    if (count == 0) {
        return;
    }
    (void)printf("This host lacks the data of %s until host %s is back:\n",
                 str_count(images, count, "image"), json_str_or(plan, "host", "?"));
    for (size_t i = 0; i < json_array_size(ids); i++) {
        const char *id = json_string_value(json_array_get(ids, i));
        (void)printf("  %s\n", id != NULL ? id : "?");
    }
    if (count > (int64_t)json_array_size(ids)) {
        (void)printf("  and %lld more\n", (long long)count - (long long)json_array_size(ids));
    }
}

/* The host cannot know what happened while it did not run, but the operator may. */
static void print_record(const json_t *plan)
{
    const json_t *record = json_obj(plan, "survivor");
    if (record != NULL && !json_bool(plan, "in_step", false)) {
        (void)printf("Its record says that it was the survivor from %s until %s, and had every "
                     "acknowledged change then.\nSo --accept-loss loses nothing, unless host %s "
                     "has taken over.\n",
                     json_str_or(record, "since", "?"), json_str_or(record, "until", "?"),
                     json_str_or(plan, "host", "?"));
    }
}

static void print_plan(const json_t *plan)
{
    (void)printf("Host %s does not answer. The last contact was: %s.\n",
                 json_str_or(plan, "host", "?"), json_str_or(plan, "last_contact", "unknown"));
    (void)printf("%s\n",
                 json_bool(plan, "in_step", false)
                     ? "This host has every acknowledged change."
                     : "This host lacks any changes that the other one has accepted alone.");
    print_record(plan);
    print_lacking(plan);
    (void)fflush(stdout);
}

/* The host restarts in place. Only a new generation that accepts changes proves the takeover. */
static int await_generation(struct cli *cli, const char *before)
{
    for (unsigned waited = 0; waited < RESTART_WAIT_MS; waited += POLL_MS) {
        json_auto_t *status = NULL;
        bool done = connection_try(&cli->conn, "GET", "/v1/status", NULL, &status) == 200 &&
                    json_bool(status, "ready", false) &&
                    strcmp(json_str_or(json_obj(status, "generation"), "id", before), before) != 0;
        if (done) {
            return CLI_OK;
        }
        (void)usleep(POLL_MS * 1000);
    }
    (void)fprintf(stderr, "tessera: the host has not completed the takeover; its log says why\n");
    return CLI_UNAVAILABLE;
}

static json_t *body_of(bool check, bool accept_loss)
{
    return json_pack("{s:b,s:b}", "check", check, "accept_loss", accept_loss);
}

static int take_over(struct cli *cli, bool accept_loss)
{
    json_auto_t *body = body_of(false, accept_loss), *answer = NULL;
    int rv = change_send(
        cli, &(struct change_request){"the takeover", NULL, "begun", "POST", "/v1/takeover", body},
        &answer);
    if (rv != CLI_OK) {
        return rv;
    }
    rv = await_generation(cli, json_str_or(answer, "generation", ""));
    if (rv != CLI_OK) {
        return rv;
    }
    if (cli->json) {
        print_json(answer);
    } else if (json_bool(answer, "superseded", false)) {
        (void)printf("This host has taken over, and is the admin endpoint again. Host %s does not "
                     "rejoin by itself: reset it, and let it join, before it serves clients.\n",
                     json_str_or(answer, "host", "?"));
    } else {
        (void)printf(
            "This host has taken over and accepts changes. Host %s rejoins automatically%s.\n",
            json_str_or(answer, "host", "?"),
            json_bool(answer, "in_step", false) ? "" : " unless it has later changes");
    }
    return rv;
}

/* If only the network has failed, the other host is a survivor too. It would go on serving by its
 * old rights after a short stop of its service. */
static int select_takeover(struct change *c)
{
    const bool *accept_loss = c->arg;
    json_auto_t *body = body_of(true, false), *plan = NULL;
    int rv = outcome_call(c->cli, NULL, "POST", "/v1/takeover", body, &plan);
    if (rv != CLI_OK) {
        return rv;
    }
    const char *host = json_str_or(plan, "host", "?");
    bool in_step = json_bool(plan, "in_step", false);
    if (!c->cli->json && c->shown == NULL) {
        print_plan(plan);
    }
    if (!*accept_loss && !in_step) {
        (void)fprintf(stderr,
                      "tessera: host %s may have accepted changes alone since the last contact "
                      "(%s): start it, or give them up with --accept-loss\n",
                      host, json_str_or(plan, "last_contact", "unknown"));
        return CLI_REFUSED;
    }
    change_add(c, host, NULL, json_boolean(in_step), "the takeover from host %s", host);
    change_question(
        c, CHANGE_NEEDS_YES,
        "Make sure that host %s is off, or that its service stays stopped for a minute.", host);
    return CLI_OK;
}

int two_hosts_takeover(struct cli *cli)
{
    static const struct change_verb verb = {.done = "begun", .select = select_takeover};
    bool accept_loss = cli_flag(cli, "--accept-loss");
    change_auto_t c = {.cli = cli,
                       .verb = &verb,
                       .arg = &accept_loss,
                       .yes = cli_flag(cli, "--yes"),
                       .prompt = "Type yes to take over: "};
    int rv = cli->argc == 0 ? cli_connect(cli) : CLI_USAGE;
    if (rv != CLI_OK || (rv = change_agree(&c)) != CLI_OK) {
        return rv == CLI_USAGE && c.question.size > 0 ? CLI_REFUSED : rv; /* --yes is missing */
    }
    return change_count(&c) > 0 ? take_over(cli, accept_loss) : CLI_REFUSED;
}

/* --- tessera doctor ------------------------------------------------------------------------- */

static bool agent_is(const struct doctor *d, const char *prefix)
{
    const char *slash = strrchr(d->cfg.fence_hook, '/');
    return d->cli->url == NULL && slash != NULL && str_starts(slash + 1, prefix);
}

/* Such an agent works for every other fault, so this is no finding, and the exit code stays. */
static void note_bmc(const struct doctor *d)
{
    static const char *const agents[] = {"fence_ipmi", "fence_ilo",     "fence_idrac", "fence_drac",
                                         "fence_imm",  "fence_redfish", "fence_amt"};
    for (size_t i = 0; i < array_len(agents) && !d->cli->quiet && !d->cli->json; i++) {
        if (agent_is(d, agents[i])) {
            (void)fputs("tessera: note: fence_hook asks the other host's BMC, which loses its "
                        "power with that host. After such a failure you must take over by hand. To "
                        "avoid that, fence through a switched power strip, or add a witness.\n",
                        stderr);
        }
    }
}

static const char *fence_remedy(const struct doctor *d)
{
    if (agent_is(d, "fence_sbd")) {
        return "fence_sbd needs its shared devices, which the unit of tesserad hides. Allow them "
               "in a drop-in (docs/reference/two-hosts.md), and check fence_options_file. Until "
               "then this host cannot take over automatically.";
    }
    return "Correct fence_hook or fence_options_file (docs/two-hosts.md). Until then this host "
           "cannot take over automatically.";
}

enum hook_trial two_hosts_check_fence(struct doctor *d)
{
    const char *remedy = fence_remedy(d);
    json_auto_t *answer = NULL;
    int http = connection_try(&d->cli->conn, "POST", "/v1/fence/status", NULL, &answer);
    const char *host = json_str_or(answer, "host", "?"), *power = json_str_or(answer, "power", "");
    bool wrong_machine = strcmp(power, "off") == 0 && json_bool(answer, "host_answers", false);
    if (http == 200 && strcmp(power, "unknown") == 0) {
        doctor_find(d, "FENCE_HOOK_FAILS", remedy,
                    "fence_hook cannot tell whether host %s is on: %s", host,
                    json_str_or(answer, "error", "?"));
    } else if (http == 200 && json_str(answer, "error") != NULL) {
        doctor_find(d, "FENCE_HOOK_FAILS", remedy, "fence_hook cannot switch host %s off: %s", host,
                    json_str(answer, "error"));
    } else if (wrong_machine) {
        doctor_find(d, "FENCE_HOOK_FAILS", remedy,
                    "fence_hook says that host %s is off, but that host answers: the hook probably "
                    "controls another machine",
                    host);
    } else if (http < 0 || (http != 200 && http != 404 && http != 401 && http != 403)) {
        doctor_find(d, "FENCE_HOOK_FAILS", "Run `tessera doctor` again.",
                    "fence_hook could not be tried: %s",
                    json_str_or(json_obj(answer, "error"), "message", "the host does not answer"));
    }
    if (http == 200) {
        note_bmc(d);
    }
    if (json_str(answer, "warning") != NULL) {
        doctor_find(d, "FENCE_TIMEOUT_SHORT", "Raise fence_timeout_ms, and restart this host.",
                    "fence_hook: %s", json_str(answer, "warning"));
    }
    if (json_bool(answer, "options_exposed", false)) {
        doctor_find(d, "FENCE_OPTIONS_EXPOSED",
                    "Give the file to the user of tesserad, with mode 0600, and change the "
                    "password in it.",
                    "every user of this host has access to fence_options_file, and so can switch "
                    "host %s off",
                    host);
    }
    if (power[0] == '\0') {
        return HOOK_NOT_TRIED;
    }
    return wrong_machine || json_str(answer, "error") != NULL ? HOOK_FAILS : HOOK_WORKS;
}
