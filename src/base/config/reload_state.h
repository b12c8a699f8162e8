/* reload_state.h - which of this process's files could not be read again, so that the status can show it until a later
 * attempt succeeds. Any thread. */
#ifndef ROOST_BASE_RELOAD_STATE_H
#define ROOST_BASE_RELOAD_STATE_H

#include "buffer.h"

enum reload_subject {
	RELOAD_CONFIGURATION,
	RELOAD_CERTIFICATE,
	RELOAD_PUBLIC_CERTIFICATES,
	RELOAD_USERS,
	RELOAD_GROUPS,
	RELOAD_TOKEN_KEYS,
	RELOAD_SIEVE_SCRIPTS,
	RELOAD_SUBJECT_COUNT,
};

/* Record the result of an attempt. REFUSED is NULL after a success, and otherwise says which file is meant; it is
 * copied. The status port has no authentication, so REFUSED must not quote the file's content. */
void reload_state_set(enum reload_subject subject, const char *refused);
bool reload_state_is_refused(enum reload_subject subject);
/* Append "refused_reloads" to a JSON object. */
void reload_state_json(struct buffer *to);

#endif
