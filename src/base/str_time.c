/* Times as text, in the forms of ISO 8601. */
#include "tessera/base/str.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "tessera/base/err.h"

static const int64_t second_us = 1000000;

static int format(int64_t us, char out[TIME_TEXT], int *micros)
{
    int64_t seconds = us / second_us, rest = us % second_us;
    if (rest < 0) {
        rest += second_us;
        seconds--;
    }
    struct tm tm = {0};
    (void)gmtime_r(&(time_t){seconds}, &tm); /* the year of any @us fits an int */
    int year = tm.tm_year + 1900;
    *micros = (int)rest;
    if (year < 0 || year > 9999) { /* not representable: say so instead of overflowing the text */
        *micros = 0;
        return snprintf(out, TIME_TEXT, "%s",
                        year < 0 ? "0000-01-01T00:00:00" : "9999-12-31T23:59:59");
    }
    return snprintf(out, TIME_TEXT, "%04d-%02d-%02dT%02d:%02d:%02d", year, tm.tm_mon + 1,
                    tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec);
}

void time_format_seconds(int64_t us, char out[TIME_TEXT])
{
    int micros;
    int n = format(us, out, &micros);
    memcpy(out + n, "Z", 2);
}

void time_format_micros(int64_t us, char out[TIME_TEXT])
{
    int micros;
    int n = format(us, out, &micros);
    snprintf(out + n, TIME_TEXT - (size_t)n, ".%06dZ", micros);
}

/* @digits decimal digits; moves on. */
static bool take(const char **p, int digits, int64_t *out)
{
    int64_t v = 0;
    for (int i = 0; i < digits; i++, (*p)++) {
        if (**p < '0' || **p > '9') {
            return false;
        }
        v = v * 10 + (**p - '0');
    }
    *out = v;
    return true;
}

static bool skip(const char **p, char c)
{
    if (**p != c) {
        return false;
    }
    (*p)++;
    return true;
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Two decimal digits; or one if @short_too, as scripts write without padding. Moves on. */
static bool take_pair(const char **p, bool short_too, int64_t *out)
{
    return take(p, short_too && is_digit((*p)[0]) && !is_digit((*p)[1]) ? 1 : 2, out);
}

/* YYYY, YYYY-MM, YYYY-MM-DD, YYYYMMDD; with dashes also M and D */
static bool take_date(const char **p, int64_t *seconds)
{
    int64_t year, month = 1, day = 1;
    if (!take(p, 4, &year) || year < 1) {
        return false;
    }
    bool dashes = skip(p, '-');
    if (dashes || is_digit(**p)) {
        if (!take_pair(p, dashes, &month)) {
            return false;
        }
        if (dashes ? skip(p, '-') : is_digit(**p)) {
            if (!take_pair(p, dashes, &day)) {
                return false;
            }
        } else if (!dashes) {
            return false; /* YYYYMM could be YYMMDD */
        }
    }
    struct tm tm = {.tm_year = (int)year - 1900, .tm_mon = (int)month - 1, .tm_mday = (int)day};
    *seconds = timegm(&tm); /* which moves a date that does not exist into another month */
    return tm.tm_mon == month - 1 && tm.tm_mday == day;
}

/* ".123" or ",123": any number of digits, those beyond microseconds dropped. */
static bool take_fraction(const char **p, int64_t *us)
{
    *us = 0;
    if (!skip(p, '.') && !skip(p, ',')) {
        return true;
    }
    if (!is_digit(**p)) {
        return false;
    }
    for (int64_t unit = second_us / 10; is_digit(**p); (*p)++, unit /= 10) {
        *us += (**p - '0') * unit;
    }
    return true;
}

/* hh, hh:mm, hh:mm:ss[.f], hh:mm:s[.f], hhmm, hhmmss[.f]; second 60 counts as the next second's
 * start */
static bool take_clock(const char **p, int64_t *us)
{
    int64_t hour, minute = 0, second = 0, fraction = 0;
    if (!take(p, 2, &hour)) {
        return false;
    }
    bool colons = skip(p, ':');
    if (colons || is_digit(**p)) {
        if (!take(p, 2, &minute)) {
            return false;
        }
        if (colons ? skip(p, ':') : is_digit(**p)) {
            if (!take_pair(p, colons, &second) || !take_fraction(p, &fraction)) {
                return false;
            }
        }
    }
    if (hour > 23 || minute > 59 || second > 60) {
        return false;
    }
    *us = (hour * 3600 + minute * 60 + second) * second_us + fraction;
    return true;
}

/* Nothing, Z, or +hh, +hhmm, +hh:mm (also -) */
static bool take_zone(const char **p, int64_t *us)
{
    *us = 0;
    if (**p == 0 || skip(p, 'Z') || skip(p, 'z')) {
        return true;
    }
    int64_t sign = **p == '-' ? -1 : 1, hour, minute = 0;
    if (!skip(p, '+') && !skip(p, '-')) {
        return false;
    }
    if (!take(p, 2, &hour)) {
        return false;
    }
    bool colon = skip(p, ':');
    if ((colon || **p != 0) && !take(p, 2, &minute)) {
        return false;
    }
    if (hour > 23 || minute > 59) {
        return false;
    }
    *us = sign * (hour * 3600 + minute * 60) * second_us;
    return true;
}

int time_parse(const char *text, int64_t *us_out)
{
    const char *p = text;
    int64_t midnight, clock_us = 0, zone_us = 0;
    if (!take_date(&p, &midnight)) {
        return TSR_EINVAL;
    }
    if (*p != 0) {
        if (!skip(&p, 'T') && !skip(&p, 't') && !skip(&p, ' ')) {
            return TSR_EINVAL;
        }
        if (!take_clock(&p, &clock_us) || !take_zone(&p, &zone_us)) {
            return TSR_EINVAL;
        }
    }
    if (*p != 0) {
        return TSR_EINVAL;
    }
    *us_out = midnight * second_us + clock_us - zone_us;
    return 0;
}
