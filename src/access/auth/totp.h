/* totp.h - the codes of authenticator apps (RFC 6238): six digits from SHA-1 for each step of 30 seconds, which is the
 * only form that all apps support. A secret is 160 bits in base32. Any thread. */
#ifndef ROOST_AUTH_TOTP_H
#define ROOST_AUTH_TOTP_H

#include "bytes.h"

#define TOTP_SECRET_LENGTH 32
#define TOTP_DIGITS 6

void totp_make_secret(char secret_r[TOTP_SECRET_LENGTH + 1]);
/* Returns the number of the step whose code is CODE, if that is the step of NOW_S or a neighbour. Otherwise, and for an
 * invalid SECRET, it returns 0. */
uint64_t totp_find_step(const char *secret, const char *code, int64_t now_s);

#endif
