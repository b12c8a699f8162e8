/* factor_enrol.h - makes new second factors for factor_add(). An enrolment stores nothing until the user has shown that
 * the app or passkey works, so any frontend can complete it. The results are new objects. Any thread. */
#ifndef ROOST_TOKENS_FACTOR_ENROL_H
#define ROOST_TOKENS_FACTOR_ENROL_H

#include "factors.h"

#define RECOVERY_CODES 10

/* { secret, challenge, passkeys }: a secret for an app, a challenge for a passkey, and the ids of O's passkeys. */
json_t *factor_enrol_offer(const struct factor_owner *o);
/* The factor ID from INPUT, which has `kind` and `name`, and either `secret` and `code`, or `passkey`. NULL with WHY.
 */
json_t *factor_enrol(const struct factor_owner *o, const char *id, const json_t *input, struct fault *why);
/* A set of recovery codes. It has only their digests; the codes are appended to the array CODES. */
json_t *factor_enrol_recovery(const char *id, json_t *codes);

#endif
