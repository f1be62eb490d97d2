/* Runs fence_hook as ClusterLabs' FenceAgentAPI describes it. The program gets lines NAME=VALUE on
 * its standard input, and the last value of a name counts. For `action=off`, exit code 0 means that
 * the host is off and that this was verified. For `action=status`, 0 means on and 2 means off. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/endpoint/hook.h"
#include "cluster/members/pair.h"
#include "tessera/base/assert.h"
#include "tessera/base/redact.h"
#include "tessera/cluster/pair.h"
#include "tessera/sys/fs.h"

enum {
    STATUS_OFF = 2,
    OPTIONS_MAX = PROCESS_INPUT_MAX - 128,
    OTHERS_READ_WRITE = 06,
    FLAG_MAX = 3,
    AGENT_EXTRA_S = 10, /* an agent also starts, logs in and asks for the state */
    OPTION_MAX_S = 100000,
};

/* The file is read at each call, so that a new password needs no restart. */
static int read_options(const char *path, char out[PROCESS_INPUT_MAX], struct err *err)
{
    struct fs_file *file = NULL;
    long size = fs_open(fs_real(), path, FS_READ, &file);
    if (size == 0) {
        size = fs_pread(fs_real(), file, out, OPTIONS_MAX + 1, 0);
        fs_close(fs_real(), file);
    }
    if (size < 0) {
        return err_set(err, (int)size, "fence_options_file cannot be read: %s",
                       err_text((int)size));
    }
    if (size > OPTIONS_MAX || memchr(out, '\0', (size_t)size) != NULL) {
        return err_set(err, TSR_EINVAL, "fence_options_file must be text of at most %d bytes",
                       OPTIONS_MAX);
    }
    out[size] = '\0';
    return 0;
}

/* The last value of @name in @options, or @otherwise. */
static unsigned long option_seconds(const char *options, const char *name, unsigned long otherwise)
{
    size_t size = strlen(name);
    for (const char *line = options; *line != '\0'; line += strcspn(line, "\n")) {
        line += strspn(line, " \t\r\n");
        if (strncmp(line, name, size) == 0 && line[size] == '=') {
            otherwise = strtoul(line + size + 1 + (line[size + 1] == '"'), NULL, 10);
        }
    }
    return otherwise < OPTION_MAX_S ? otherwise : OPTION_MAX_S;
}

int fence_hook_check_time(const struct fence_hook *hook, struct err *err)
{
    char options[PROCESS_INPUT_MAX] = "";
    if (hook->options_file[0] != '\0' && read_options(hook->options_file, options, NULL) != 0) {
        options[0] = '\0'; /* a call reports that */
    }
    unsigned long seconds =
        option_seconds(options, "power_timeout", fence_agent_seconds(hook->program)) +
        option_seconds(options, "delay", 0);
    if (seconds == 0 || hook->timeout_ms >= (seconds + AGENT_EXTRA_S) * 1000) {
        return 0;
    }
    return err_set(
        err, TSR_ETIMEOUT,
        "the agent may wait %lu s for the host to go off, but is killed after %llu s: set "
        "fence_timeout_ms to %lus or more",
        seconds, (unsigned long long)(hook->timeout_ms / 1000), seconds + AGENT_EXTRA_S);
}

/* A hook may have any names for its secrets, so only values that are known to be none are shown.
 * Short numbers are flags, such as lanplus=1. */
static bool is_secret(const char *name, const char *value, size_t size)
{
    static const char *const shown[] = {"ip", "ipaddr", "ipport", "port", "plug", "action"};
    for (size_t i = 0; i < array_len(shown); i++) {
        if (strcmp(name, shown[i]) == 0) {
            return false;
        }
    }
    return size > FLAG_MAX || strspn(value, "0123456789") < size ||
           strcasestr(name, "pass") != NULL || strcasestr(name, "pw") != NULL;
}

/* The error has the end of the hook's output, which may repeat @options. Those are overwritten. */
static void hide_secrets(char *options, const char *program, struct err *err)
{
    size_t named = strlen(program);
    char *output = err->msg + (strncmp(err->msg, program, named) == 0 ? named : 0), *rest = NULL;
    for (char *line = strtok_r(options, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        char *value = strchr(line, '=');
        if (value == NULL) {
            continue;
        }
        *value++ = '\0';
        for (char *c = value; *c != '\0'; c++) {
            *c = *c >= ' ' && *c < 0x7f ? *c : ' '; /* as process_run shows it */
        }
        value += strspn(value, " ");
        size_t size = strlen(value);
        while (size > 0 && value[size - 1] == ' ') {
            size--;
        }
        if (is_secret(line, value, size)) {
            redact_secret(output, value, size);
        }
    }
}

/* Any write, chmod, chown or replacement of a file changes its ctime or its inode. */
static void look_at_files(struct fence_call *call)
{
    struct fs_stat program = {0}, options = {0};
    (void)fs_stat(fs_real(), call->hook->program, &program); /* a missing file counts as zeros */
    (void)fs_stat(fs_real(), call->hook->options_file, &options);
    uint64_t facts[] = {program.inode, (uint64_t)program.ctime_ns, options.inode,
                        (uint64_t)options.ctime_ns};
    for (size_t i = 0; i < array_len(facts); i++) {
        call->stamp = call->stamp * 31 + facts[i];
    }
    call->stamp = call->stamp << 1 | 1;
    call->skipped = call->stamp == call->unless_stamp;
    call->options_exposed = (options.mode & OTHERS_READ_WRITE) != 0;
}

static bool is_canceled(void *arg)
{
    struct fence_call *call = arg;
    return atomic_load(&call->canceled);
}

static void call_run(struct work *work)
{
    struct fence_call *call = container_of(work, struct fence_call, work);
    const char *action = call->off ? "off" : "status", *path = call->hook->options_file;
    char input[PROCESS_INPUT_MAX] = "", event[32], host[96];
    int code = -1;
    look_at_files(call);
    if (call->skipped) {
        return;
    }
    (void)fence_hook_check_time(call->hook, &call->slow);
    call->status = fence_hook_check_kind(call->hook, &call->err);
    if (call->status == 0 && path[0] != '\0') {
        call->status = read_options(path, input, &call->err);
    }
    if (call->status != 0) {
        return;
    }
    size_t used = strlen(input);
    (void)snprintf(input + used, sizeof(input) - used, "%snodename=%s\naction=%s\n",
                   used > 0 && input[used - 1] != '\n' ? "\n" : "", call->host, action);
    (void)snprintf(event, sizeof(event), "TESSERA_EVENT=%s", action);
    (void)snprintf(host, sizeof(host), "TESSERA_FENCE_HOST=%s", call->host);
    const char *environment[] = {event, host, NULL};
    struct process_options p = {.environment = environment,
                                .input = input,
                                .code_out = &code,
                                .timeout_ms = call->timeout_ms,
                                .stop = is_canceled,
                                .arg = call};
    call->status = hook_run(call->hook->program, p, &call->err);
    input[used] = '\0';
    if (call->status == TSR_EIO) {
        hide_secrets(input, call->hook->program, &call->err);
    }
    call->is_off = call->off ? call->status == 0 : code == STATUS_OFF;
    call->status = call->is_off ? 0 : call->status;
}

static void call_done(struct work *work)
{
    struct fence_call *call = container_of(work, struct fence_call, work);
    call->done(call);
}

void fence_hook_start(const struct fence_hook *hook, struct fence_call *call)
{
    call->hook = hook;
    call->work = (struct work){.loop = hook->loop, .run = call_run, .done = call_done};
    pool_submit(hook->pool, &call->work);
}
