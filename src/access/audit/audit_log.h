/* audit_log.h - the log of changes, in the registry. An entry is also the job that makes the change, and the answer to
 * a repeated request.
 *
 * The registry keeps removed keys, so entries are stored in rings of fixed keys. Changes that users make to their own
 * accounts have a separate ring, and cannot displace those of administrators. So do the daemons' events
 * (audit_event.h). Within a ring, each entry belongs to a share, which is the operator's or a domain's. Each share has
 * a reserve of entries (audit_reserve.h), and a part of the jobs.
 *
 * An entry has the texts `id`, `caller`, `address`, `token`, `domain` (see audit_share()), `domain_id`, `operation`,
 * `summary`, `state` and `error`; `input`; and the seconds `time`, `updated` and `finished`. A job also has `job`,
 * `done`, `total`, `output`, `result` and `cancel`. */
#ifndef ROOST_AUDIT_AUDIT_LOG_H
#define ROOST_AUDIT_AUDIT_LOG_H

#include "config.h"
#include "registry_txn.h"

enum audit_ring { AUDIT_OF_ADMINS, AUDIT_OF_USERS, AUDIT_OF_ACCESS, AUDIT_OF_FAILED_LOGINS };

#define AUDIT_ID_SIZE 24
#define AUDIT_HEARTBEAT_S 5 /* a running change sets `updated` this often */

/* The entry, or NULL if it is unknown or has been overwritten. */
const json_t *audit_find(struct registry_txn *t, const char *id);
/* "running", "succeeded", "failed", or "interrupted" if a running change no longer reports. */
const char *audit_state(const json_t *entry);
/* The domain to which the caller of ENTRY was limited. It is empty for a user without one, and NULL for the operator.
 */
const char *audit_share(const json_t *entry);
/* Put ENTRY into the share of DOMAIN, which is normalized. */
void audit_set_domain(struct registry_txn *t, json_t *entry, const char *domain);
/* Put ENTRY into the share of USER's domain. */
void audit_set_customer(struct registry_txn *t, const struct config *config, json_t *entry, struct bytes user);
/* Whether the caller of ENTRY was limited to DOMAIN, since that was last created. True if DOMAIN is NULL. */
bool audit_is_of_domain(struct registry_txn *t, const json_t *entry, const char *domain);
/* ENTRY as commands and the API show it. The caller owns the result. */
json_t *audit_describe(const json_t *entry);
/* A copy of INPUT that is short enough for an entry. The caller owns it. */
json_t *audit_shorten(const json_t *input);

struct audit_query {
	enum audit_ring ring;
	bool only_jobs;
	bool skips_reserves;                             /* which grow with the number of domains */
	const char *after;                               /* an id; NULL: begin with the newest entry */
	const char *text;                                /* NULL, or a part of one of its strings, in any ASCII case */
	const char *domain;                              /* NULL, or the domain to which the caller was limited */
	const char *token;                               /* NULL, or the token that was used */
	bool (*matches)(void *arg, const json_t *entry); /* NULL, or a further condition */
	void *arg;
	size_t limit;
};

/* { "items": [audit_describe()...], "next": id or null }, newest first. The caller owns it. NULL if AFTER is no id. */
json_t *audit_list(struct registry_txn *t, const struct audit_query *q);

/* The remaining functions are for updates. */

/* Store a copy of ENTRY with the next id and the present time. */
void audit_append(struct registry_txn *t, enum audit_ring ring, const json_t *entry, char id_r[AUDIT_ID_SIZE]);
/* NULL as in audit_find(). */
json_t *audit_edit(struct registry_txn *t, const char *id);
/* False with WHY: too many jobs are running for the share of ENTRY to start another. */
bool audit_check_job_room(struct registry_txn *t, const json_t *entry, struct fault *why);

/* KEY is the digest of a caller and their Idempotency-Key, in hexadecimal digits. It is remembered for a day. */
const json_t *audit_find_by_key(struct registry_txn *t, enum audit_ring ring, const char *key);
void audit_note_key(struct registry_txn *t, enum audit_ring ring, const char *key, const char *id);

#endif
