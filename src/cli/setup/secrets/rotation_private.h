/* rotation_private.h - the parts of `roost setup new-secrets`. STATE is the content of ROTATION_FILE. */
#ifndef ROOST_CLI_SETUP_ROTATION_PRIVATE_H
#define ROOST_CLI_SETUP_ROTATION_PRIVATE_H

#include "rotation.h"

/* For keys that must be in no backup and no invitation, which /etc/roost is. */
#define ROTATION_LOCAL_DIR "/var/lib/roost-secrets"

/* rotation_state.c */

const char *rotation_path(struct setup *s, const char *name);
/* The content of the file NAME of the setup directory, or "". */
const char *rotation_read_text(struct setup *s, const char *name);
/* The state of the latest rotation, even if that has ended; NULL: there was none. */
json_t *rotation_read(struct setup *s);
/* Give STATE the STAGE, and store it. */
bool rotation_write(struct setup *s, json_t *state, enum rotation_stage stage, struct fault *why);
/* The "old" or "new" value of the secret NAME, or "". */
const char *rotation_value(const json_t *state, const char *name, const char *which);
/* 32 random bytes in hexadecimal, as a key file has them. */
const char *rotation_random_key(struct setup *s, struct fault *why);

/* rotation_files.c: each adds to STATE the values that the stage needs, or removes those that it does not. */

bool rotation_prepare_accepted(struct setup *s, json_t *state, struct fault *why);
void rotation_prepare_switched(struct setup *s, json_t *state);
void rotation_prepare_dropped(struct setup *s, json_t *state);

/* rotation_plan_key.c */

/* Ask all hosts for a public key, and add a new plan key to STATE, encrypted for each of them. */
bool plan_key_offer(struct setup *s, json_t *state, struct fault *why);
/* Decrypt the offered key into NEXT_PLAN_KEY_FILE, unless this host has it. */
bool plan_key_accept(struct setup *s, const json_t *state, struct fault *why);
/* The new recovery key, which is derived from the newest key of the file PLAN_KEY. */
const char *plan_key_derive_recovery_key(struct setup *s, const char *plan_key, struct fault *why);

/* rotation_host.c */

/* Whether rotation_finish_on_host() has succeeded here for the present stage. */
bool rotation_is_in_force_here(struct setup *s);

/* rotation_registry.c */

struct rotation_result {
	const char *users;        /* those whose first password was still valid, each after a space */
	const char *dkim_domains; /* those that still sign with an old key, likewise */
};

/* Replace the secrets in the registry, once for each rotation. */
bool rotation_change_registry(struct setup *s, const json_t *state, struct rotation_result *result, struct fault *why);
/* Give each domain with an old DKIM key a new one, and activate those that DNS has. */
bool rotation_change_dkim_keys(struct setup *s, struct rotation_result *result, struct fault *why);

/* rotation_advice.c */

/* Print what only people can do. */
void rotation_print_advice(struct setup *s, const struct rotation_result *result);

#endif
