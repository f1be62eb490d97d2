/* What digest.c, which alone calls OpenSSL for digests, offers to the other files of base. */
#ifndef BASE_DIGEST_PRIVATE_H
#define BASE_DIGEST_PRIVATE_H

/* OpenSSL's description of the processor, or NULL. */
const char *digest_cpu_settings(void);

#endif
