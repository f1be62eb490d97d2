/* Which values of an image's properties Nova accepts. Pure. */
#ifndef TESSERA_INSPECT_PROPERTY_H
#define TESSERA_INSPECT_PROPERTY_H

/* What Nova takes instead, or NULL if it takes @value. */
const char *property_expected(const char *key, const char *value);

#endif
