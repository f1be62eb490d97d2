/* What all subcommands of `tessera` share. Private to cli/. */
#ifndef CLI_CLI_H
#define CLI_CLI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/command.h"
#include "tessera/base/err.h"
#include "tessera/base/json.h"
#include "tessera/client/connection.h"
#include "tessera/client/format.h"

enum { CLI_IMAGE_ID = 40 }; /* room for an image's id */

/* Exit codes that scripts can use. */
enum { CLI_OK = 0, CLI_FAILED = 1, CLI_USAGE = 2, CLI_REFUSED = 3, CLI_UNAVAILABLE = 4 };

/* What was said on the command line, and how to reach a host. */
struct cli {
    struct connection conn; /* --socket and --ca-file; cli_connect fills in the rest */
    const char *url;        /* --url: a host's API */
    const char *cloud_name; /* --os-cloud */
    const char *format;     /* -o */
    bool json;              /* -o json */
    bool quiet, help, version;
    bool own_codes;              /* what the subcommand returns is no CLI_ code */
    char image_id[CLI_IMAGE_ID]; /* of cli_take_image */
    int argc;                    /* words left for the subcommand */
    char **argv;
    int plain; /* so many of them, at the end, are no options: they stood behind "--" */
};

/* login/connect.c: these print the reason for a failure, and return an exit code. */
int cli_connect(struct cli *cli);         /* logs in where a token is needed */
int cli_connect_image(struct cli *cli);   /* the same, and calls then go to the image endpoint */
int cli_connect_locally(struct cli *cli); /* the same, but it refuses all but the local socket */
int cli_connect_socket(struct cli *cli);  /* uses that socket even if the environment has a login */

/* call.c: the exit code for the result of a transfer or an engine, which is 0 or a TSR_ code. */
int cli_exit_code(int code);
/* As connection_try_checked, but it prints the reason for a failure, and returns an exit code. */
int cli_call(struct cli *cli, const char *method, const char *path, const json_t *body,
             json_t **out);
/* Prints why the service has answered with the HTTP @status, and returns the exit code. */
int cli_fail(int status, const json_t *answer);

/* images.c: @fn for every image of the cluster that has data, hidden ones too, until one does not
 * return CLI_OK; that is returned. */
int cli_each_image(struct cli *cli, int (*fn)(struct cli *cli, const json_t *image, void *arg),
                   void *arg);

/* The id of the image with this id or name. Call this after cli_connect. Prints the reason if no
 * image has the name, or several. */
int cli_find_image(struct cli *cli, const char *word, char id_out[CLI_IMAGE_ID]);
/* The first word is an image's id or name: replaces it with the id, as cli_find_image does. */
int cli_take_image(struct cli *cli);

/* Deletes an image that got no data. If that fails, the user reads that it is still there. */
void cli_discard_image(struct cli *cli, const char *id);

/* cmd_cluster.c: wait until the host that was formed, and starts anew, is ready. */
int cli_wait_ready(struct cli *cli);
/* Prints what the answer to a join or a restore says about hosts' roles, zones and orders. */
void cli_print_notes(const json_t *answer);

/* options.c: a command takes each of its options out of the words, so that its operands remain.
 * tools/check_options compares these calls with the command's declaration. */
bool cli_flag(struct cli *cli, const char *name);
/* The value of the first "--name value" or "--name=value", or NULL. */
const char *cli_option(struct cli *cli, const char *name);
/* Converts the @value of the option @name; for NULL, *out stays. False: it is no whole number in
 * that range, and that was printed. */
bool cli_number(const char *name, const char *value, int64_t min, int64_t max, int64_t *out);
/* Both return true, after a line that names the options, if the rule is @broken. */
bool cli_excludes(bool broken, const char *name, const char *other);
bool cli_needs(bool broken, const char *name, const char *other);
/* cmd_run.c: takes --every. False: it is no interval, and that was printed. */
struct run_report;
bool cli_take_interval(struct cli *cli, struct run_report *run);
/* First line of a file, which the caller frees; NULL with the reason printed, also for an empty
 * one. */
char *cli_first_line(const char *path);

/* table.c: columns as wide as their content. */
struct table;
struct table *table_new(const char *const *titles, size_t columns);
void table_row(struct table *t, const char *const *cells);
void table_print(struct table *t); /* and frees it */
void print_json(const json_t *value);

/* cmd_cert.c: what is being changed about the cluster's authority, in a sentence; nothing for
 * NULL. */
void cmd_cert_print_change(const json_t *change);

#endif
