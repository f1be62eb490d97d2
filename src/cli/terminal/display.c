#include "cli/terminal/display.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include "cli/terminal/progress.h"

#define CLEAR_LINE "\r\033[K"

static void show_notice(void *arg, enum notice kind, const char *text)
{
    const struct cli *cli = arg;
    if (kind == NOTICE_PROBLEM || (kind == NOTICE_REMARK && !cli->quiet)) {
        (void)fprintf(stderr, "tessera: %s\n", text);
    } else if (kind == NOTICE_PAUSE && isatty(STDERR_FILENO) == 1) {
        (void)fprintf(stderr, CLEAR_LINE "tessera: %s\n", text);
    } else if (kind == NOTICE_DONE && !cli->quiet && !cli->json) {
        (void)puts(text);
        (void)fflush(stdout);
    }
}

static size_t terminal_width(void)
{
    struct winsize screen = {0};
    return ioctl(STDERR_FILENO, TIOCGWINSZ, &screen) == 0 && screen.ws_col > 0 ? screen.ws_col : 80;
}

/* As much as fits one line, because a longer one could not be written over. @percent: -1: unknown.
 */
static void line_text(const struct reading *r, int percent, const char *size, const char *rate,
                      const char *left, char *out, size_t room)
{
    size_t width = terminal_width();
    char share[16] = "";
    if (percent >= 0) {
        (void)snprintf(share, sizeof(share), "%3d %%  ", percent);
    }
    bool timed = left[0] != '\0';
    int used =
        snprintf(out, room, "%s%s%s%s  %s/s%s%s", r->what != NULL ? r->what : "",
                 r->what != NULL ? " " : "", share, size, rate, timed ? "  time left: " : "", left);
    if ((size_t)used >= width) {
        used = snprintf(out, room, "%s%s/s%s%s%s", share, rate, timed ? "  " : "", left,
                        timed ? " left" : "");
    }
    if ((size_t)used >= width) {
        (void)snprintf(out, room < width ? room : width, "%s", percent >= 0 ? share : size);
    }
}

static void show_reading(void *arg, const struct reading *r)
{
    char size[32], rate[32], left[32] = "", line[160];
    (void)arg;
    format_bytes(r->done, size);
    format_bytes((int64_t)r->rate, rate);
    if (r->total > r->done && r->rate >= 1) {
        format_duration((uint64_t)((double)(r->total - r->done) / r->rate), left);
    }
    int percent = r->total > 0 ? (int)((double)r->done * 100 / (double)r->total) : -1;
    line_text(r, percent, size, rate, left, line, sizeof(line));
    (void)fprintf(stderr, CLEAR_LINE "%s", line);
}

static void show_waiting(void *arg, uint64_t seconds)
{
    char text[32];
    (void)arg;
    format_duration(seconds, text);
    (void)fprintf(stderr, CLEAR_LINE "waiting for %s", text);
}

static void clear_line(void *arg)
{
    (void)arg;
    (void)fputs(CLEAR_LINE, stderr);
}

static void show_work(void *cli, struct progress *p, int64_t images, int64_t bytes)
{
    progress_show(cli, p, images, bytes);
}

static void end_work(void *cli, const struct progress *p)
{
    progress_end(cli, p);
}

struct observer display_observer(struct cli *cli)
{
    struct observer o = {
        .notice = show_notice, .work_left = show_work, .work_end = end_work, .arg = cli};
    if (!cli->quiet && isatty(STDERR_FILENO) == 1) {
        o.transfer_moves = show_reading;
        o.transfer_waits = show_waiting;
        o.transfer_clear = clear_line;
    }
    return o;
}
