/* The locale in which the C library knows the letters of Unicode, whatever the locale of the
 * process is. Private to base/. Thread: any. */
#ifndef BASE_UNICODE_LOCALE_H
#define BASE_UNICODE_LOCALE_H

#include <locale.h>

/* C.UTF-8, for uselocale. If the system lacks it, this is 0, with which uselocale changes nothing.
 */
locale_t unicode_locale(void);

#endif
