#include "tessera/model/warning_codes.h"

#define X(code, ...) const char WARNING_##code[] = #code;
WARNING_CODES(X)
#undef X
