/* A mutator for libFuzzer that stretches the tokens of a text.
 *
 * A name that grows reaches no new code until it overruns its buffer, so libFuzzer has no reason to
 * keep the steps on the way. This mutator makes a token long in one step, and leaves the syntax
 * around it whole. Every target has it, and inputs that are not text get the usual mutations. */
#include <ctype.h>

#include "fuzz.h"

size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t size_max);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed);

enum { STRETCH_ONE_IN = 4, PHRASE_MAX = 24 };

static size_t below(uint32_t *state, size_t limit)
{
    return fuzz_random(state) % limit;
}

/* Many targets take a few bytes of options before their text. */
static bool is_text(const uint8_t *data, size_t size)
{
    size_t printable = 0;
    for (size_t i = 0; i < size; i++) {
        printable += isprint(data[i]) || isspace(data[i]);
    }
    return printable * 4 > size * 3;
}

/* Most buffers have a size near a power of two. */
static size_t choose_length(uint32_t *state)
{
    size_t power = (size_t)16 << below(state, 9);
    return below(state, 2) == 0 ? power - 4 + below(state, 9) : below(state, power);
}

/* Repeats a word or a number. Other bytes begin a phrase, so that lists and nestings grow too. */
static size_t stretch(uint8_t *data, size_t size, size_t size_max, uint32_t *state)
{
    size_t from = below(state, size), to = from + 1;
    if (isalnum(data[from])) {
        while (from > 0 && isalnum(data[from - 1])) {
            from--;
        }
        while (to < size && isalnum(data[to])) {
            to++;
        }
    } else if (below(state, 2) == 0) {
        to += below(state, size - from < PHRASE_MAX ? size - from : PHRASE_MAX);
    }
    size_t token = to - from, length = choose_length(state);
    size_t more = length > token ? length - token : token;
    more = more < size_max - size ? more : size_max - size;
    if (!isalnum(data[from])) {
        more -= more % token;
    }
    memmove(data + to + more, data + to, size - to);
    for (size_t i = 0; i < more; i++) {
        data[to + i] = data[from + i];
    }
    return size + more;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t size_max, unsigned seed)
{
    uint32_t state = seed;
    if (size < size_max && below(&state, STRETCH_ONE_IN) == 0 && is_text(data, size)) {
        return stretch(data, size, size_max, &state);
    }
    return LLVMFuzzerMutate(data, size, size_max);
}
