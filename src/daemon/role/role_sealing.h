/* role_sealing.h - the job with which a login process brings all secret members of the registry into their proper form:
 * encrypted with the current word of `login_secret`, or decrypted on the operator's request. */
#ifndef ROOST_ROLE_ROLE_SEALING_H
#define ROOST_ROLE_ROLE_SEALING_H

#include "config.h"
#include "runner.h"

extern struct runner_job sealing_job;

/* Append "sealing" to a login process's status, while credentials are encrypted. Any thread. */
void role_sealing_json(const struct config *c, struct buffer *to);

#endif
