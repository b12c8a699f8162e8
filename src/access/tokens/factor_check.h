/* factor_check.h - checks the second factor of a user who has proved their password, and accepts each proof only once.
 *
 * A check is an update of the registry, so the directory puts the checks of all frontends in one order. The owner's
 * record in FACTOR_USE_RECORDS has the last step whose code was accepted, the number of accepted assertions, and the
 * wrong codes since the last success. A code must be from a later step, and a challenge carries the number of
 * assertions, so neither rule depends on a clock. A recovery code is removed when it is used.
 *
 * Without the directory, a frontend keeps these counts in memory, and adds them to its next update for that owner. It
 * refuses recovery codes then, because they would stay valid. Any thread. */
#ifndef ROOST_TOKENS_FACTOR_CHECK_H
#define ROOST_TOKENS_FACTOR_CHECK_H

#include "factors.h"

/* The counts of one owner. */
struct factor_use {
	uint64_t step, assertions, failures, failed_s;
};

/* The caller sets the first four fields, and zeroes the others. All must last until DONE is called. */
struct factor_check {
	const struct config *config;
	const char *user;
	const json_t *proof; /* has `code` or `passkey` */
	void (*done)(struct factor_check *check);

	char id[ACCOUNT_ID_LENGTH + 1]; /* of the factor; empty if the proof was not accepted */
	/* In that case, FAULT_CLIENT: it is wrong. FAULT_LIMIT: codes are blocked. Otherwise it could not be checked.
	 */
	struct fault why;

	struct factor_use use; /* private */
	bool is_offline;
};

/* DONE is called once, on the registry's thread or from within this call. */
void factor_check_start(struct factor_check *check);
/* Returns a new object that describes the proofs that O can give: { kinds, challenge, passkeys: [{ id, host }] }. */
json_t *factor_check_request(const struct factor_owner *o);
/* Append the text that webmail puts before the password of USER, who has proved the factor ID. */
void factor_webmail_ticket(const struct config *config, const char *user, const char *id, struct buffer *to);
/* The id of O's factor that the unsealed VALUE of a ticket proves. It is empty if the factor has been removed, or O's
 * sessions have been ended since. */
const char *factor_of_ticket(const struct factor_owner *o, struct bytes value);

#endif
