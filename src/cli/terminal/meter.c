#include "cli/terminal/meter.h"

#include <stdio.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#include "cli/cli.h"

enum { SHOW_EVERY_MS = 1000 };

static uint64_t now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

void meter_start(struct meter *m, const char *what, int64_t from, bool quiet)
{
    *m = (struct meter){
        .what = what, .show = !quiet && isatty(2) == 1, .shown_ms = now_ms(), .before = from};
}

/* The newest second counts a fifth, so that the time left does not jump. */
static void measure(struct meter *m, int64_t done, uint64_t now)
{
    double seconds = (double)(now - m->shown_ms) / 1000;
    double rate = done > m->before ? (double)(done - m->before) / seconds : 0;
    m->rate = m->rate == 0 ? rate : m->rate * 0.8 + rate * 0.2;
    m->before = done;
    m->shown_ms = now;
}

static size_t terminal_width(void)
{
    struct winsize screen = {0};
    return ioctl(STDERR_FILENO, TIOCGWINSZ, &screen) == 0 && screen.ws_col > 0 ? screen.ws_col : 80;
}

/* As much as fits one line, because a longer one could not be written over. @percent: -1: unknown.
 */
static void line_text(const struct meter *m, int percent, const char *size, const char *rate,
                      const char *left, char *out, size_t room)
{
    size_t width = terminal_width();
    char share[16] = "";
    if (percent >= 0) {
        (void)snprintf(share, sizeof(share), "%3d %%  ", percent);
    }
    bool timed = left[0] != '\0';
    int used =
        snprintf(out, room, "%s%s%s%s  %s/s%s%s", m->what != NULL ? m->what : "",
                 m->what != NULL ? " " : "", share, size, rate, timed ? "  time left: " : "", left);
    if ((size_t)used >= width) {
        used = snprintf(out, room, "%s%s/s%s%s%s", share, rate, timed ? "  " : "", left,
                        timed ? " left" : "");
    }
    if ((size_t)used >= width) {
        (void)snprintf(out, room < width ? room : width, "%s", percent >= 0 ? share : size);
    }
}

void meter_set(struct meter *m, int64_t done, int64_t total)
{
    uint64_t now = m->show ? now_ms() : 0;
    char size[32], rate[32], left[32] = "", line[160];
    if (!m->show || now - m->shown_ms < SHOW_EVERY_MS) {
        return;
    }
    measure(m, done, now);
    format_bytes(done, size);
    format_bytes((int64_t)m->rate, rate);
    if (total > done && m->rate >= 1) {
        format_duration((uint64_t)((double)(total - done) / m->rate), left);
    }
    int percent = total > 0 ? (int)((double)done * 100 / (double)total) : -1;
    line_text(m, percent, size, rate, left, line, sizeof(line));
    (void)fprintf(stderr, "\r\033[K%s", line);
    m->shown = true;
}

void meter_end(struct meter *m)
{
    if (m->shown) {
        (void)fprintf(stderr, "\r\033[K");
        m->shown = false;
    }
}
