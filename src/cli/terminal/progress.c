#include "cli/terminal/progress.h"

#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "tessera/sys/clock.h"

enum { MINUTE_MS = 60 * 1000, WAIT_MS = 1000, SHARE = 5 };
/* An image takes as long as so many bytes, however small it is. Without this, the time left would
 * be wrong where large and small images are mixed. */
enum { IMAGE_COSTS = 2 * 1024 * 1024 };

int64_t progress_bytes_left(struct cli *cli, const char *kind, const char *subject,
                            int64_t otherwise)
{
    json_auto_t *answer = NULL;
    json_t *job;
    size_t i;
    int64_t left = otherwise;
    int status =
        cli->quiet || cli->json ? 0 : connection_try(&cli->conn, "GET", "/v1/jobs", NULL, &answer);
    json_array_foreach(json_arr(status == 200 ? answer : NULL, "jobs"), i, job)
    {
        int64_t all = json_int(job, "bytes_total", -1), done = json_int(job, "bytes_done", -1);
        if (strcmp(json_str_or(job, "kind", ""), kind) == 0 && all >= done && done >= 0 &&
            (subject == NULL || strcmp(json_str_or(job, "subject", ""), subject) == 0)) {
            left = all - done;
        }
    }
    return left;
}

int progress_look(struct cli *cli, const char *path, json_t **out)
{
    int status = connection_try_with(&cli->conn, RETRY_PROGRESS, "GET", path, NULL, out);
    if (status < 200 || status >= 300) {
        json_decref(*out);
        *out = NULL;
    }
    return status;
}

int progress_ask(struct cli *cli, const char *path, json_t **out)
{
    int status = progress_look(cli, path, out);
    return status >= 200 && status < 300
               ? CLI_OK
               : cli_call(cli, "GET", path, NULL, out); /* this prints the reason */
}

uint64_t progress_left(int64_t images, int64_t bytes, uint64_t ms, int64_t images_left,
                       int64_t bytes_left)
{
    double done = (double)images * IMAGE_COSTS + (double)bytes;
    double left = (double)images_left * IMAGE_COSTS + (double)bytes_left;
    return done > 0 ? (uint64_t)(left / done * (double)ms / 1000) : 0;
}

/* ", 90.0 MiB/s, 14 min left", once that can be told. */
static void rate_text(const struct progress *p, int64_t images, int64_t bytes, char *out,
                      size_t size)
{
    char rate[32], left[32];
    int64_t done = p->began_bytes - bytes, ended = p->began_images - images;
    uint64_t ms = clock_now_ms() - p->began_ms;
    out[0] = '\0';
    if (done <= 0 || ended < 0 || ms < 2000) {
        return;
    }
    format_bytes(done * 1000 / (int64_t)ms, rate);
    format_duration(progress_left(ended, done, ms, images, bytes) + 1, left);
    (void)snprintf(out, size, ", %s/s, %s left", rate, left);
}

void progress_show(struct cli *cli, struct progress *p, int64_t images, int64_t bytes)
{
    char size[32], rate[96];
    bool terminal = isatty(STDOUT_FILENO) != 0;
    uint64_t now = clock_now_ms();
    if (p->began_ms == 0) {
        p->began_ms = now;
        p->began_images = images;
        p->began_bytes = bytes;
    }
    if (cli->quiet || cli->json ||
        (!terminal && p->shown_ms != 0 && now - p->shown_ms < MINUTE_MS)) {
        return;
    }
    p->shown_ms = now;
    format_bytes(bytes, size);
    rate_text(p, images, bytes, rate, sizeof(rate));
    (void)printf("%s%lld image%s left, %s%s%s", terminal ? "\r\033[K" : "", (long long)images,
                 images == 1 ? "" : "s", size, rate, terminal ? "" : "\n");
    (void)fflush(stdout);
}

void progress_end(struct cli *cli, const struct progress *p)
{
    if (!cli->quiet && !cli->json && p->shown_ms != 0 && isatty(STDOUT_FILENO) != 0) {
        (void)fputs("\r\033[K", stdout);
    }
}

void progress_paused(struct cli *cli, struct progress *p)
{
    progress_end(cli, p);
    if (!cli->quiet && !cli->json) {
        (void)puts("It is paused. `tessera job list` shows its id, and `tessera job resume ID` "
                   "resumes it.");
    }
    *p = (struct progress){0}; /* the rate is measured anew */
}

void progress_awaits(struct cli *cli, const struct progress *p, const char *sentence, json_t *names,
                     json_t **told)
{
    json_t *name;
    size_t i;
    if (names == NULL || json_equal(names, *told)) {
        return;
    }
    json_decref(*told);
    *told = json_incref(names);
    if (cli->quiet || cli->json || json_array_size(names) == 0) {
        return;
    }
    progress_end(cli, p);
    (void)fputs(sentence, stdout);
    json_array_foreach(names, i, name)
    {
        (void)printf("%s%s", i > 0 ? ", " : "", json_string_value(name));
    }
    (void)putchar('\n');
    (void)fflush(stdout);
}

uint64_t progress_pause_ms(uint64_t look_ms)
{
    enum { PAUSE_MAX_MS = 10000 }; /* a long look has mostly waited for an election */
    uint64_t ms = WAIT_MS + SHARE * look_ms;
    return ms < PAUSE_MAX_MS ? ms : PAUSE_MAX_MS;
}

void progress_wait(uint64_t look_ms)
{
    uint64_t ms = progress_pause_ms(look_ms);
    struct timespec pause = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};
    (void)nanosleep(&pause, NULL);
}
