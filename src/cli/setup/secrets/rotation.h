/* rotation.h - what the rest of setup needs to know while `roost setup new-secrets` replaces a site's secrets
 * (docs/internals/hosts.md, "New secrets"). The rules of site_hosts.h apply. */
#ifndef ROOST_CLI_SETUP_ROTATION_H
#define ROOST_CLI_SETUP_ROTATION_H

#include "site_hosts.h"

/* The stage and its values. All other files of a rotation are derived from this one. */
#define ROTATION_FILE "private/new-secrets.json"
/* These two change no host's files. */
#define ROTATION_REQUEST_FILE "private/new-secrets.request"
#define ROTATION_END_FILE "private/new-secrets.end"
/* A host has this file from the offer of a new plan key until a revision uses it. It is not shared. */
#define NEXT_PLAN_KEY_FILE "private/next-plan.key"
/* While the files with the endings .pem and .key exist, this CA signs instead of the first one in ca.pem. */
#define NEXT_AUTHORITY_STEM "private/next-ca"

/* A stage begins only when all hosts have applied the one before, so a host works with those that are one ahead. */
enum rotation_stage {
	ROTATION_NONE,
	ROTATION_OFFERED,  /* each host gets the new plan key, and saves its files for the new recovery key */
	ROTATION_ACCEPTED, /* the plan has the new key; the old secrets are used, and the new ones are valid too */
	ROTATION_SWITCHED, /* the new ones are used, and the old ones are valid too */
	ROTATION_DROPPED,  /* only the new ones are valid */
};

/* rotation_state.c */

/* ROTATION_NONE also after a rotation has ended. */
enum rotation_stage rotation_stage(struct setup *s);
/* The value that is valid beside the one in passwords/NAME, or "". */
const char *rotation_second_value(struct setup *s, const char *name);
/* The value of backup_public_key while recovery.key must not have that key yet; otherwise NULL. */
const char *rotation_offered_recovery_key(struct setup *s);

/* rotation_files.c */

/* Bring the secrets of the setup directory to the stage of ROTATION_FILE. It completes an interrupted call. */
bool rotation_write_files(struct setup *s, struct fault *why);

/* rotation_plan_key.c */

/* The file that has the plan key ID, or else PLAN_KEY_FILE. */
const char *plan_key_path(struct setup *s, uint64_t id);
/* The id of the key with which REVISION must be sealed; 0: it names none. */
uint64_t plan_key_of_revision(struct setup *s, const json_t *revision);
/* If this host's revision uses the next key, let that replace the old one. */
bool plan_key_advance(struct setup *s, struct fault *why);
/* A MAC of TEXT for PURPOSE, in hexadecimal, which only the site's hosts can compute. NULL with WHY. */
const char *plan_key_prove(struct setup *s, const char *purpose, const char *text, struct fault *why);
/* The answer of this host to ROTATION_REQUEST_FILE, for its record; "" if there is no request. */
const char *plan_key_answer(struct setup *s);

/* rotation_host.c */

/* After this host has applied the plan: check that the stage is in force, and take the keys that the plan cannot
 * install. */
bool rotation_finish_on_host(struct setup *s, const struct setup_folder *planned, struct fault *why);
/* If FILE has accounts and a rotation runs, set its MERGED to setup's accounts and the further ones of PRESENT. */
bool rotation_merge_accounts(struct setup *s, struct setup_file *file, struct bytes present);

#endif
